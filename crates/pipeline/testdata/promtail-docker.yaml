# A collector on one Docker host. Every key is Promtail's, and the file must load unchanged.
# "in" is a sample line, "out" is the entry that must arrive.
server:
  http_listen_port: 9080 # /targets and /metrics

positions:
  filename: /tmp/positions.yaml # operators read it with cat

clients:
  - url: http://larch:3100/loki/api/v1/push

scrape_configs:
  # Every container of the stack, also those that start later.
  # in:  "WARN disk is slow" on stderr     out: level="WARN", stream="stderr"
  # in:  a blank line                      out: nothing
  - job_name: stack
    docker_sd_configs:
      - host: unix:///var/run/docker.sock
        refresh_interval: 5s
        filters:
          - {name: label, values: [app.kubernetes.io/part-of=orchard]}
    relabel_configs:
      - {target_label: job, replacement: stack}
      - {target_label: container, source_labels: [__meta_docker_container_name], regex: '/(.+)'}
      - {target_label: container_id, source_labels: [__meta_docker_container_id]}
      - {target_label: stream, source_labels: [__meta_docker_container_log_stream]}
      - {target_label: service, source_labels: [__meta_docker_container_label_app_kubernetes_io_name]}
      - {target_label: component, source_labels: [__meta_docker_container_label_app_kubernetes_io_component]}
      - {target_label: stage, source_labels: [__meta_docker_container_label_stage]}
    pipeline_stages:
      # The API delivers bare lines. Users still put these two stages here: they must not lose a line or change its time.
      - json:
          expressions: {text: log, stream: stream, written: time}
      - timestamp: {source: written, format: RFC3339Nano}
      - regex:
          expression: '\b(?P<level>FATAL|CRITICAL|ERROR|WARN|INFO|DEBUG)\b'
      - labels:
          level:
          stream:
      - drop:
          expression: '^\s*$'

  # Docker's own files.
  # in:  {"log":"INFO crate packed\n","stream":"stdout","time":"2026-03-04T05:06:07.000000089Z"}
  # out: the text of "log" at that nanosecond, level="INFO", stream="stdout"
  - job_name: container-files
    static_configs:
      - targets: [localhost]
        labels: {job: container-files, __path__: /var/lib/docker/containers/*/*.log}
    pipeline_stages:
      - json:
          expressions: {text: log, stream: stream, written: time}
      - timestamp: {source: written, format: RFC3339Nano}
      - regex:
          source: text
          expression: '\b(?P<level>FATAL|CRITICAL|ERROR|WARN|INFO|DEBUG)\b'
      - labels: {level: null, stream: null}
      - output: {source: text}
      - drop:
          expression: '^\s*$'

  # The next three jobs select containers that "stack" reads too. Each job gets every line, also across a restart.

  # Part of the name becomes a label: orchard-cache-standby-2 gets cache_role="standby-2" and no "database".
  - job_name: stores
    docker_sd_configs:
      - host: unix:///var/run/docker.sock
    relabel_configs:
      - {action: keep, source_labels: [__meta_docker_container_name], regex: '/orchard-(cache|db)-.+'}
      - {target_label: job, replacement: stores}
      - {target_label: cache_role, source_labels: [__meta_docker_container_name], regex: '/orchard-cache-(.+)'}
      - {target_label: database, source_labels: [__meta_docker_container_name], regex: '/orchard-db-(.+)', replacement: $1}

  # in:  [2026-03-04 05:06:07,890] ERROR partition 3 has no leader
  # out: the same line at 05:06:07.890, level="ERROR"
  - job_name: broker
    docker_sd_configs:
      - host: unix:///var/run/docker.sock
        filters:
          - {name: name, values: [orchard-broker, orchard-coordinator]}
    relabel_configs:
      - {target_label: job, replacement: broker}
    pipeline_stages:
      - regex:
          expression: '^\[(?P<written>[^]]+)\] (?P<level>[A-Z]+) (?P<text>.*)'
      - timestamp: {source: written, format: '2006-01-02 15:04:05,000'}
      - labels: {level: null}

  # in:  {"ts":"2026-03-04T05:06:07.5Z","level":"warn","msg":"scrape is late"}
  # out: the same line at 05:06:07.5, level="warn". Lines that are not JSON pass unchanged.
  - job_name: json-services
    docker_sd_configs:
      - host: unix:///var/run/docker.sock
        filters:
          - {name: name, values: [orchard-metrics, orchard-secrets]}
    relabel_configs:
      - {target_label: job, replacement: json-services}
    pipeline_stages:
      - json:
          expressions: {level: level, text: msg, written: ts}
      - timestamp: {source: written, format: RFC3339}
      - labels: {level: null}

  # in:  Mar  4 05:06:07 shed cron[88]: pruning done
  # out: "pruning done" in the current year, machine="shed", program="cron". The pid is optional.
  - job_name: host
    static_configs:
      - targets: [localhost]
        labels: {job: host, __path__: /var/log/*.log}
    pipeline_stages:
      - regex:
          expression: '^(?P<written>\w{3} [ \d]\d [\d:]{8}) (?P<machine>\S+) (?P<program>[^\[: ]+)(?:\[(?P<pid>\d+)\])?: (?P<text>.*)'
      - timestamp: {source: written, format: 'Jan _2 15:04:05'}
      - labels: {machine: null, program: null}
      - output: {source: text}

  # Flat records in files that rotate daily. The path is relative.
  # Only audit records have "auditRegime"; other records get no such label.
  - job_name: application
    static_configs:
      - targets: [localhost]
        labels: {job: application, __path__: logs/*.log}
    pipeline_stages:
      - json:
          expressions: {service: service, level: level, auditRegime: auditRegime, written: timestamp}
      - timestamp: {source: written, format: RFC3339}
      - labels: {service: null, level: null, auditRegime: null}

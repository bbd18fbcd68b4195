# Note: otelcol.exporter.loki wraps each record in JSON, with the labels job, instance and level. The agent stores it as Larch does: the body is the line, service_name is a label, and attributes are structured metadata. Adapt your queries.
clients:
  - url: http://larch:3100/loki/api/v1/push
    batchsize: 524288
    basic_auth:
      username: agent
      password: "${TOKEN}"
    backoff_config:
      max_period: 1m
    drop_rate_limited_batches: true
    external_labels:
      cluster: east
scrape_configs:
  - job_name: loki.source.kubernetes.pods
    kubernetes_sd_configs:
      - role: pod
        namespaces:
          names:
            - shop
        selectors:
          - role: pod
            field: "spec.nodeName=${HOSTNAME}"
    relabel_configs:
      - source_labels:
          - __meta_kubernetes_namespace
          - __meta_kubernetes_pod_name
        separator: /
        target_label: pod
      - source_labels:
          - job
        regex: "^$"
        target_label: job
        replacement: loki.source.kubernetes.pods
      - source_labels:
          - instance
          - __meta_kubernetes_namespace
          - __meta_kubernetes_pod_name
          - __meta_kubernetes_pod_container_name
        regex: ";(.*);(.*);(.*)"
        target_label: instance
        replacement: "$1/$2:$3"
    pipeline_stages:
      - multiline:
          firstline: "^\\S"
      - json:
          expressions:
            level: ""
            user: request.user
      - labels:
          level: ""
      - structured_metadata:
          user: null
      - match:
          selector: "{level=\"debug\"}"
          stages:
            - sampling:
                rate: 0.1
            - drop:
                source:
                  - level
                  - user
                value: "debug;probe"
      - replace:
          expression: "token=(\\w+)"
          replace: "***"
      - metrics:
          lines_total:
            prefix: loki_process_custom_
            type: counter
            config:
              match_all: true
              action: inc
      - match:
          selector: "{level=~\"trace\"}"
          action: drop
  - job_name: loki.source.file.system
    static_configs:
      - labels:
          __path__: "/var/log/*.log"
          job: system
    relabel_configs:
      - target_label: site
        replacement: "${SITE:-home}"
    pipeline_stages:
      - labeldrop:
          - filename
  - job_name: loki.source.file.system.2
    static_configs:
      - labels:
          __path__: /srv/app.log
    relabel_configs:
      - target_label: site
        replacement: "${SITE:-home}"
    pipeline_stages:
      - labeldrop:
          - filename
  - job_name: loki.source.docker.containers
    docker_sd_configs:
      - host: unix:///var/run/docker.sock
        filters:
          - name: label
            values:
              - logs=true
    relabel_configs:
      - target_label: job
        replacement: docker
      - source_labels:
          - __meta_docker_container_name
        regex: "/(.*)"
        target_label: container
  - job_name: loki.source.journal.host
    journal:
      max_age: 12h
      json: true
      labels:
        job: loki.source.journal.host
  - job_name: loki.source.syslog.network
    syslog:
      listen_address: "127.0.0.1:1514"
      listen_protocol: udp
      labels:
        job: syslog
  - job_name: loki.source.api.push
    loki_push_api:
      server:
        http_listen_port: 3500
  - job_name: loki.source.file.new_lines
    static_configs:
      - labels:
          __path__: /var/log/big.log
    tail_from_end: true
  - job_name: loki.source.kubernetes_events.cluster
    kubernetes_events:
      namespaces:
        - shop
      log_format: json
      labels:
        job: loki.source.kubernetes_events
        instance: loki.source.kubernetes_events.cluster
  - job_name: otelcol.receiver.otlp.apps
    otlp:
      listen_address: "127.0.0.1"
      http_listen_port: 14318
      grpc_listen_port: 14318

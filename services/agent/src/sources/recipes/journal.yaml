job_name: journal
journal:
  labels: {job: journal}
relabel_configs:
  - {target_label: host, source_labels: [__journal__hostname]}
  - {target_label: level, source_labels: [__journal_priority_keyword]}
  - {target_label: unit, source_labels: [__journal__systemd_unit]}
  - {target_label: service_name, source_labels: [__journal__comm]}
  - {target_label: service_name, source_labels: [__journal_syslog_identifier], regex: "(.+)"}
  - {target_label: service_name, source_labels: [unit], regex: '([^@]+)(?:@.*)?\.service'}
pipeline_stages:
  # Each session and each container has a unit of its own.
  - structured_metadata: {unit: unit}
join_stack_traces: true

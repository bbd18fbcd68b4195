job_name: kubernetes-events
kubernetes_events:
  oom_kills: true
  labels: {job: kubernetes-events, service_name: kubernetes-events}
relabel_configs:
  - {target_label: level, replacement: info}
  - {target_label: level, replacement: warn, source_labels: [__meta_kubernetes_event_type], regex: Warning}

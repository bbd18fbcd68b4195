job_name: kubernetes
kubernetes_sd_configs:
  - role: pod
relabel_configs:
  - {action: drop, source_labels: [__meta_kubernetes_pod_annotation_larch_exclude], regex: "true"}
  - {target_label: namespace, source_labels: [__meta_kubernetes_namespace]}
  - {target_label: container, source_labels: [__meta_kubernetes_pod_container_name]}
  - {target_label: pod, source_labels: [__meta_kubernetes_pod_name]}
  - {target_label: node, source_labels: [__meta_kubernetes_pod_node_name]}
  # The workload, without the suffix that changes with each rollout or run. The names of other owners may be random.
  - target_label: __workload
    source_labels: [__meta_kubernetes_pod_controller_kind, __meta_kubernetes_pod_controller_name]
    regex: 'ReplicaSet;(.+)-[^-]+|Job;(.+)-\d{8,}|(?:StatefulSet|DaemonSet);(.+)'
    replacement: ${1}${2}${3}
  # The first of these that is set.
  - target_label: service_name
    source_labels:
      - __meta_kubernetes_pod_label_app_kubernetes_io_name
      - __meta_kubernetes_pod_label_app
      - __workload
      - container
    regex: ";*([^;]+).*"
  - {target_label: job, source_labels: [namespace, service_name], separator: /}
pipeline_stages:
  # These change with every pod, and would give each a stream of its own.
  - structured_metadata: {pod: pod, node: node}
  - labeldrop: [filename]
join_stack_traces: true

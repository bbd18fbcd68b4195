job_name: docker
docker_sd_configs:
  - host: DOCKER_HOST
    refresh_interval: 5s
relabel_configs:
  - {action: drop, source_labels: [__meta_docker_container_label_larch_exclude], regex: "true"}
  - {target_label: job, replacement: docker}
  - {target_label: container, source_labels: [__meta_docker_container_name], regex: "/?(.+)"}
  - {target_label: stream, source_labels: [__meta_docker_container_log_stream]}
  - {target_label: project, source_labels: [__meta_docker_container_label_com_docker_compose_project]}
  # The first of these that is set.
  - target_label: service_name
    source_labels:
      - __meta_docker_container_label_com_docker_compose_service
      - __meta_docker_container_label_com_docker_swarm_service_name
      - container
    regex: ";*([^;]+).*"
join_stack_traces: true

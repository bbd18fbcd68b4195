# Alerts for the records of the example applications. Change the selectors and limits to yours, and run
#
#   larchctl rules test examples/applications/rules
#   larchctl rules sync examples/applications/rules
groups:
  - name: requests
    rules:
      - alert: ServiceErrors
        expr: sum by (service_name) (rate({service_name=~"orchard-.+"} | detected_level=~"error|critical" [5m])) > 0.1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.service_name }} logs more than six errors per minute"

      - alert: ServiceFlood
        expr: sum by (service_name) (rate({service_name=~"orchard-.+"} [5m])) > 100
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.service_name }} logs more than 100 lines per second"

      - alert: SlowRoute
        expr: |
          quantile_over_time(0.95,
            {service_name=~"orchard-.+"} |= "Request finished" | json route, took_ms | unwrap took_ms | __error__="" [5m]
          ) by (service_name, route) > 2000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "5% of the requests to {{ $labels.route }} take {{ $value }} ms or more"

      - alert: DependencyUnhealthy
        expr: sum by (dependency) (count_over_time({service_name=~"orchard-.+"} |= "Health check failed" | json dependency | dependency!="" [5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "A health check of the {{ $labels.dependency }} failed"

  - name: security
    rules:
      - alert: PasswordGuessing
        expr: sum by (address) (count_over_time({service_name="orchard-api"} |= "Sign-in refused" | json address | address!="" [5m])) > 20
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} refused sign-ins from {{ $labels.address }}"

      - alert: ManyThrottled
        expr: 'sum(count_over_time({service_name="orchard-api"} |= "Throttle: blocked" [1h])) > 50'
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} requests were throttled in an hour"

      - alert: NoAuditRecords
        expr: absent_over_time({service_name=~"orchard-.+"} | json logger | logger="audit" [10m])
        labels: {severity: ticket}
        annotations:
          summary: No audit record for ten minutes

  - name: jobs
    rules:
      - alert: WorkerSilent
        expr: absent_over_time({service_name="orchard-worker"} |= "Heartbeat" [5m])
        labels: {severity: page}
        annotations:
          summary: No heartbeat of a worker for five minutes

      - alert: JobFails
        expr: sum by (job) (count_over_time({service_name="orchard-worker"} |= "Job failed" | json job | job!="" [15m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: "The job {{ $labels.job }} failed {{ $value }} times in 15 minutes"

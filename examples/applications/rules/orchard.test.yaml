# Each alert has a case in which it fires, and one in which it does not. A check without `exp_alerts` expects none.
rule_files: [orchard.yaml]
evaluation_interval: 1m
tests:
  - name: errors and floods count for each service
    input_streams:
      - labels: {service_name: orchard-api}
        lines:
          - {at: 1m, count: 30, for: 1m, line: '{"level":"error","message":"Unhandled exception"}'}
          - {at: 3m, line: '{"level":"critical","message":"Out of memory"}'}
      - labels: {service_name: orchard-gateway}
        lines:
          - {at: 150s, count: 30001, for: 20s, line: '{"level":"info"}'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ServiceErrors}
      - {eval_time: 2m, alertname: ServiceFlood}
      - eval_time: 3m
        alertname: ServiceErrors
        exp_alerts:
          - exp_labels: {severity: page, service_name: orchard-api}
            exp_annotations: {summary: orchard-api logs more than six errors per minute}
      - eval_time: 3m
        alertname: ServiceFlood
        exp_alerts:
          - exp_labels: {severity: ticket, service_name: orchard-gateway}
            exp_annotations: {summary: orchard-gateway logs more than 100 lines per second}

  - name: a route stays slow for ten minutes
    input_streams:
      - labels: {service_name: orchard-api}
        lines:
          - {at: 30s, every: 1m, for: 12m, line: '{"message":"Request finished","route":"POST /sign-in","took_ms":2500}'}
          - {at: 30s, every: 1m, for: 12m, line: '{"message":"Request finished","route":"GET /health","took_ms":3}'}
    alert_rule_test:
      - {eval_time: 10m, alertname: SlowRoute}
      - eval_time: 11m
        alertname: SlowRoute
        exp_alerts:
          - exp_labels: {severity: ticket, service_name: orchard-api, route: POST /sign-in}
            exp_annotations: {summary: 5% of the requests to POST /sign-in take 2500 ms or more}

  - name: one failed health check, but only the sixth failed job
    input_streams:
      - labels: {service_name: orchard-api}
        lines:
          - {at: 3m, line: '{"message":"Health check failed","dependency":"database"}'}
      - labels: {service_name: orchard-worker}
        lines:
          - {at: 1m, count: 5, for: 30s, line: '{"message":"Job failed","job":"send_code"}'}
          - {at: 3m, line: '{"message":"Job failed","job":"send_code"}'}
    alert_rule_test:
      - {eval_time: 2m, alertname: DependencyUnhealthy}
      - {eval_time: 2m, alertname: JobFails}
      - eval_time: 3m
        alertname: DependencyUnhealthy
        exp_alerts:
          - exp_labels: {severity: page, dependency: database}
            exp_annotations: {summary: A health check of the database failed}
      - eval_time: 3m
        alertname: JobFails
        exp_alerts:
          - exp_labels: {severity: ticket, job: send_code}
            exp_annotations: {summary: The job send_code failed 6 times in 15 minutes}

  - name: guessing counts for each address
    input_streams:
      - labels: {service_name: orchard-api}
        lines:
          - {at: 1m, count: 20, for: 30s, line: '{"message":"Sign-in refused","address":"anon-1"}'}
          - {at: 1m, count: 20, for: 30s, line: '{"message":"Sign-in refused","address":"anon-2"}'}
          - {at: 1m, count: 50, for: 30s, line: '{"message":"Throttle: blocked"}'}
          - {at: 3m, line: '{"message":"Sign-in refused","address":"anon-1"}'}
          - {at: 3m, line: '{"message":"Throttle: blocked"}'}
    alert_rule_test:
      - {eval_time: 2m, alertname: PasswordGuessing}
      - {eval_time: 2m, alertname: ManyThrottled}
      - eval_time: 3m
        alertname: PasswordGuessing
        exp_alerts:
          - exp_labels: {severity: page, address: anon-1}
            exp_annotations: {summary: 21 refused sign-ins from anon-1}
      - eval_time: 3m
        alertname: ManyThrottled
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: 51 requests were throttled in an hour}

  - name: other lines do not replace heartbeats and audit records
    input_streams:
      - labels: {service_name: orchard-worker}
        lines:
          - {at: 1m, line: '{"logger":"jobs","message":"Heartbeat"}'}
          - {at: 1m, line: '{"logger":"audit","message":"Audit"}'}
          - {at: 1m, every: 1m, for: 12m, line: '{"logger":"jobs","message":"Job started"}'}
    alert_rule_test:
      - {eval_time: 5m, alertname: WorkerSilent}
      - {eval_time: 10m, alertname: NoAuditRecords}
      - eval_time: 6m
        alertname: WorkerSilent
        exp_alerts:
          - exp_labels: {severity: page, service_name: orchard-worker}
            exp_annotations: {summary: No heartbeat of a worker for five minutes}
      - eval_time: 11m
        alertname: NoAuditRecords
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: No audit record for ten minutes}

# Each alert has a case in which it fires, and one in which it does not. A check without `exp_alerts` expects none.
rule_files: [backend.yaml]
evaluation_interval: 1m
tests:
  - name: the 101st error in five minutes is a burst
    input_streams:
      - labels: {app: backend}
        lines:
          - {at: 1m, count: 100, for: 2m, line: '{"level":"ERROR","message":"No stock"}'}
          - {at: 1m, count: 100, for: 2m, line: '{"level":"INFO","message":"Recovered from an error"}'}
          - {at: 4m, line: '{"level":"CRITICAL","message":"Out of memory"}'}
    alert_rule_test:
      - {eval_time: 3m, alertname: ErrorBurst}
      - eval_time: 4m
        alertname: ErrorBurst
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: 101 errors in five minutes}

  - name: two errors per minute add up within an hour
    input_streams:
      - labels: {app: backend}
        lines:
          - {at: 30s, every: 30s, for: 1h, line: '{"level":"ERROR","message":"No stock"}'}
    alert_rule_test:
      - {eval_time: 50m, alertname: ManyErrors}
      - {eval_time: 1h, alertname: ErrorBurst}
      - eval_time: 1h
        alertname: ManyErrors
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: 120 errors in an hour}

  - name: a failed health check of the database fires for ten minutes
    input_streams:
      - labels: {app: backend}
        lines:
          - {at: 1m, line: '{"logger":"shop.health","message":"Cache check failed"}'}
          - {at: 1m, line: '{"logger":"shop.orders","message":"Database query failed"}'}
          - {at: 3m, line: '{"logger":"shop.health","message":"Database check failed"}'}
    alert_rule_test:
      - {eval_time: 2m, alertname: DatabaseUnhealthy}
      - eval_time: 12m
        alertname: DatabaseUnhealthy
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations: {summary: A health check of the database failed}
      - {eval_time: 13m, alertname: DatabaseUnhealthy}

  - name: chosen routes stay slow for ten minutes
    interval: 20s
    input_streams:
      - labels: {app: backend}
        lines:
          - {for: 15m, line: '{"route":"POST /checkout","details":{"took_ms":2500}}'}
          - {for: 15m, line: '{"route":"GET /api/orders","took_ms":3000}'}
          - {for: 15m, line: '{"route":"GET /api/items","took_ms":80}'}
          - {for: 15m, line: '{"route":"GET /api/items","message":"No duration"}'}
          - {for: 15m, line: '{"route":"GET /report","took_ms":9000}'}
          - {for: 15m, line: 'Traceback (most recent call last):'}
    alert_rule_test:
      - {eval_time: 9m, alertname: SlowRoute}
      - eval_time: 10m
        alertname: SlowRoute
        exp_alerts:
          - exp_labels: {route: POST /checkout, severity: ticket}
            exp_annotations: {summary: 5% of the requests to POST /checkout take 2500 ms or more}
          - exp_labels: {route: GET /api/orders, severity: ticket}
            exp_annotations: {summary: 5% of the requests to GET /api/orders take 3000 ms or more}

  - name: only the address with 21 refused sign-ins is blocked
    interval: 1s
    input_streams:
      - labels: {app: backend}
        lines:
          - {at: 1m, count: 20, line: '{"message":"Sign-in refused: wrong password","details":{"address":"192.0.2.9"}}'}
          - {at: 1m, count: 20, line: '{"message":"Sign-in refused: wrong password","details":{"address":"192.0.2.7"}}'}
          - {at: 3m, line: '{"message":"Sign-in refused: no such account","address":"192.0.2.9"}'}
    alert_rule_test:
      - {eval_time: 2m, alertname: PasswordGuessing}
      - eval_time: 3m
        alertname: PasswordGuessing
        exp_alerts:
          - exp_labels: {address: 192.0.2.9, severity: ticket, action: block}
            exp_annotations: {summary: 192.0.2.9 had 21 refused sign-ins in five minutes}

  - name: one throttled request per minute is too much
    input_streams:
      - labels: {app: backend}
        lines:
          - {at: 1m, count: 51, line: '{"level":"WARNING","message":"Request throttled"}'}
    alert_rule_test:
      - {eval_time: 50m, alertname: ManyThrottledRequests}
      - eval_time: 51m
        alertname: ManyThrottledRequests
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations: {summary: 51 throttled requests in an hour}

  - name: heartbeats stop while other lines go on
    input_streams:
      - labels: {app: worker}
        lines:
          - {count: 11, line: '{"message":"Heartbeat"}'}
          - {for: 20m, line: '{"message":"Job done"}'}
    alert_rule_test:
      - {eval_time: 14m, alertname: NoHeartbeat}
      - eval_time: 15m
        alertname: NoHeartbeat
        exp_alerts:
          - exp_labels: {app: worker, severity: page}
            exp_annotations: {summary: No worker has sent a heartbeat for five minutes}

  - name: audit records stop while other lines go on
    input_streams:
      - labels: {app: backend}
        lines:
          - {count: 3, line: '{"message":"Card read","auditRegime":"PCI"}'}
          - {for: 20m, line: '{"message":"Order placed"}'}
    alert_rule_test:
      - {eval_time: 11m, alertname: NoAuditRecords}
      - eval_time: 12m
        alertname: NoAuditRecords
        exp_alerts:
          - exp_labels: {app: backend, severity: page}
            exp_annotations: {summary: No audit record for ten minutes}

  - name: only the service with more than 0.1 errors per second is named
    input_streams:
      - labels: {service: payments}
        lines:
          - {rate: 0.2, for: 10m, line: '{"level":"ERROR","message":"Card declined"}'}
      - labels: {service: search}
        lines:
          - {rate: 0.1, for: 10m, line: '{"level":"ERROR","message":"Bad query"}'}
    logql_expr_test:
      - expr: service:errors:rate5m
        eval_time: 5m
        exp_samples:
          - {labels: {service_name: payments}, value: 0.2}
          - {labels: {service_name: search}, value: 0.1}
    alert_rule_test:
      - {eval_time: 2m, alertname: ServiceErrors}
      - eval_time: 5m
        alertname: ServiceErrors
        exp_alerts:
          - exp_labels: {service_name: payments, severity: ticket}
            exp_annotations: {summary: payments logs 0.2 errors per second}

  - name: a service floods the logs
    input_streams:
      - labels: {service: search}
        lines:
          - {at: 1m, rate: 1000, for: 30s, line: '{"level":"DEBUG","message":"Cache hit"}'}
          - {at: 150s, rate: 1000, for: 3s, line: '{"level":"DEBUG","message":"Cache hit"}'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ServiceFloodsLogs}
      - eval_time: 3m
        alertname: ServiceFloodsLogs
        exp_alerts:
          - exp_labels: {service_name: search, severity: ticket}
            exp_annotations: {summary: search logs 110 lines per second}

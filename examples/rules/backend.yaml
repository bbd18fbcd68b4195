# Alerts for a backend that logs JSON. Change the selectors, fields and limits to yours, and run
#
#   larchctl rules test examples/rules
#   larchctl rules sync examples/rules
#
# A line looks like this. The members of `details` may also stand at the top level.
#
#   {"level":"WARNING","logger":"shop.accounts","message":"Sign-in refused: wrong password",
#    "route":"POST /sign-in","details":{"address":"192.0.2.9","took_ms":81.5}}
#
# Alertmanager chooses email, chat, a pager or a webhook by the labels `severity` and `action`.
groups:
  - name: errors
    rules:
      - alert: ErrorBurst
        expr: sum(count_over_time({app="backend"} | detected_level=~"error|critical" [5m])) > 100
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} errors in five minutes"

      - alert: ManyErrors
        expr: sum(count_over_time({app="backend"} | detected_level=~"error|critical" [1h])) > 100
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} errors in an hour"

      - alert: DatabaseUnhealthy
        expr: |
          sum(count_over_time(
            {app="backend"} | json | __error__="" | logger="shop.health" | message=~"(?i).*database.*failed.*" [5m]
          )) > 0
        keep_firing_for: 5m
        labels: {severity: page}
        annotations:
          summary: A health check of the database failed

  - name: requests
    rules:
      - alert: SlowRoute
        expr: |
          quantile_over_time(0.95,
            {app="backend"} | json | route=~"POST /checkout|GET /api/.*"
              | label_format took_ms=`{{ or .details_took_ms .took_ms }}` | took_ms!=""
              | unwrap took_ms | __error__="" [5m]
          ) by (route) > 2000
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "5% of the requests to {{ $labels.route }} take {{ $value }} ms or more"

      - alert: PasswordGuessing
        expr: |
          sum by (address) (count_over_time(
            {app="backend"} | json | __error__="" | message=~"(?i)sign-in refused.*"
              | label_format address=`{{ or .details_address .address }}` | address!="" [5m]
          )) > 20
        labels: {severity: ticket, action: block}
        annotations:
          summary: "{{ $labels.address }} had {{ $value }} refused sign-ins in five minutes"

      - alert: ManyThrottledRequests
        expr: sum(count_over_time({app="backend"} | json | __error__="" | message=~"(?i).*throttled.*" [1h])) > 50
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} throttled requests in an hour"

  - name: silence
    rules:
      - alert: NoHeartbeat
        expr: absent_over_time({app="worker"} | json | __error__="" | message=~"(?i).*heartbeat.*" [5m])
        labels: {severity: page}
        annotations:
          summary: No worker has sent a heartbeat for five minutes

      - alert: NoAuditRecords
        expr: absent_over_time({app="backend"} | json | __error__="" | auditRegime!="" [10m])
        labels: {severity: page}
        annotations:
          summary: No audit record for ten minutes

  - name: services
    rules:
      - record: service:errors:rate5m
        expr: sum by (service_name) (rate({service_name=~".+"} | detected_level=~"error|critical" [5m]))

      - alert: ServiceErrors
        expr: sum by (service_name) (rate({service_name=~".+"} | detected_level=~"error|critical" [5m])) > 0.1
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.service_name }} logs {{ $value | printf "%.1f" }} errors per second'

      - alert: ServiceFloodsLogs
        expr: sum by (service_name) (rate({service_name=~".+"} [5m])) > 100
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.service_name }} logs {{ $value | printf "%.0f" }} lines per second'

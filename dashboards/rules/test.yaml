# Run with: promtool test rules dashboards/rules/test.yaml
rule_files: [larch.yaml]
evaluation_interval: 1m

tests:
  - name: 2% of pushes fail, queries do not
    interval: 1m
    input_series:
      - series: 'loki_request_duration_seconds_count{namespace="logs",route="loki_api_v1_push",status_code="204"}'
        values: 0+98x30
      - series: 'loki_request_duration_seconds_count{namespace="logs",route="loki_api_v1_push",status_code="503"}'
        values: 0+2x30
      - series: 'loki_request_duration_seconds_count{namespace="logs",route="loki_api_v1_query_range",status_code="200"}'
        values: 0+10x30
      - series: 'loki_request_duration_seconds_count{namespace="logs",route="loki_api_v1_tail",status_code="503"}'
        values: 0+10x30
    alert_rule_test:
      - { eval_time: 3m, alertname: LarchPushesFail }
      - eval_time: 10m
        alertname: LarchPushesFail
        exp_alerts:
          - exp_labels: { namespace: logs, severity: critical }
            exp_annotations:
              summary: 2% of pushes fail
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchpushesfail
      - { eval_time: 10m, alertname: LarchQueriesFail }

  - name: half of the queries fail
    interval: 1m
    input_series:
      - series: 'loki_request_duration_seconds_count{route="loki_api_v1_query_range",status_code="200"}'
        values: 0+5x30
      - series: 'loki_request_duration_seconds_count{route="loki_api_v1_labels",status_code="500"}'
        values: 0+5x30
    alert_rule_test:
      - eval_time: 10m
        alertname: LarchQueriesFail
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 50% of queries fail
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/queries.md#larchqueriesfail

  - name: two objects are damaged and repaired
    interval: 1m
    input_series:
      - { series: 'larch_compactor_damaged_objects{namespace="logs",pod="a"}', values: 0x4 2x9 0x5 }
    alert_rule_test:
      - { eval_time: 3m, alertname: LarchObjectsDamaged }
      - eval_time: 6m
        alertname: LarchObjectsDamaged
        exp_alerts:
          - exp_labels: { namespace: logs, severity: critical }
            exp_annotations:
              summary: 2 stored objects are missing or corrupt
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchobjectsdamaged
      - { eval_time: 18m, alertname: LarchObjectsDamaged }

  - name: the object store is down and the disk fills
    interval: 1m
    input_series:
      - { series: 'larch_ingester_oldest_waiting_seconds{namespace="logs",pod="a"}', values: 0+60x40 }
      - { series: 'loki_ingester_wal_disk_usage_percent{namespace="logs",pod="a"}', values: 0.5+0.01x40 }
      - { series: 'loki_objstore_bucket_operations_total{namespace="logs",operation="upload"}', values: 0+10x40 }
      - { series: 'loki_objstore_bucket_operation_failures_total{namespace="logs",operation="upload"}', values: 0+10x40 }
    alert_rule_test:
      - { eval_time: 10m, alertname: LarchUploadsStuck }
      - eval_time: 22m
        alertname: LarchUploadsStuck
        exp_alerts:
          - exp_labels: { namespace: logs, severity: critical }
            exp_annotations:
              summary: Segments have waited 22m 0s for their upload
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchuploadsstuck
      - eval_time: 22m
        alertname: LarchBucketErrors
        exp_alerts:
          - exp_labels: { namespace: logs, operation: upload, severity: warning }
            exp_annotations:
              summary: 100% of the operations upload on the object store fail
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchbucketerrors
      - { eval_time: 30m, alertname: LarchLogDiskFilling }
      - eval_time: 40m
        alertname: LarchLogDiskFilling
        exp_alerts:
          - exp_labels: { namespace: logs, pod: a, severity: warning }
            exp_annotations:
              summary: The disk of the write-ahead log is 90% full; pushes are refused from 85%
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlogdiskfilling

  - name: replay found damage, and the first scrape sees the final count
    interval: 1m
    input_series:
      - { series: 'loki_ingester_wal_corruptions_total{pod="a",type="checksum"}', values: 1x1700 }
      - { series: 'larch_ingester_unreadable_records_total{pod="a"}', values: 0x1700 }
      - { series: 'loki_ingester_wal_corruptions_total{pod="b",type="checksum"}', values: 0x1700 }
      - { series: 'larch_ingester_unreadable_records_total{pod="b"}', values: 0x1700 }
      - { series: 'process_start_time_seconds{pod="a"}', values: 0x1700 }
      - { series: 'process_start_time_seconds{pod="b"}', values: 0x1700 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LarchLogDamaged
        exp_alerts:
          - exp_labels: { pod: a, severity: critical }
            exp_annotations:
              summary: Parts of the write-ahead log cannot be read; rows are missing
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlogdamaged
      - { eval_time: 25h, alertname: LarchLogDamaged }

  - name: the backup log of one ingester fails for good, and that of another one once
    interval: 1m
    input_series:
      - { series: 'larch_ingester_backup_log_failures_total{pod="a",operation="sync"}', values: 0+5x20 }
      - { series: 'larch_ingester_backup_log_failures_total{pod="b",operation="sync"}', values: 0 1x19 }
      - { series: 'larch_ingester_backup_log_deleted{pod="a"}', values: 0x20 }
      - { series: 'larch_ingester_backup_log_deleted{pod="b"}', values: 0x20 }
    alert_rule_test:
      - eval_time: 12m
        alertname: LarchBackupLogFails
        exp_alerts:
          - exp_labels: { pod: a, severity: warning }
            exp_annotations:
              summary: An ingester cannot write its backup log; new rows have one copy fewer
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchbackuplogfails

  - name: one of three ingesters disappears, is lost, and leaves the ring
    interval: 1m
    input_series:
      - { series: 'loki_distributor_ingester_clients', values: 3x5 2x90 }
      - { series: 'loki_distributor_replication_factor', values: 3x95 }
      - { series: 'larch_ring_missing_nodes', values: 0x5 1x39 0x50 }
      - { series: 'larch_ring_lost_nodes', values: 0x15 1x29 0x50 }
      - { series: 'loki_ingester_autoforget_unhealthy_ingesters_total', values: 0x45 1x50 }
    alert_rule_test:
      - { eval_time: 8m, alertname: LarchIngesterMissing }
      - eval_time: 12m
        alertname: LarchIngesterMissing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 1 ingesters do not answer
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchingestermissing
      - { eval_time: 12m, alertname: LarchIngesterLost }
      - eval_time: 20m
        alertname: LarchIngesterLost
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: An ingester is lost; the others take over the rows of which they have copies
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchingesterlost
      - eval_time: 50m
        alertname: LarchIngesterLost
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: An ingester is lost; the others take over the rows of which they have copies
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchingesterlost
      - { eval_time: 70m, alertname: LarchIngesterLost }
      - eval_time: 20m
        alertname: LarchTooFewIngesters
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: Only 2 ingesters are left, fewer than each line should have copies
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchtoofewingesters

  - name: a restart is no reason for an alert, an ingester that stays unreachable is
    interval: 1m
    input_series:
      - { series: 'loki_distributor_lines_received_total', values: 0+100x90 }
      - { series: 'larch_distributor_underreplicated_rows_total', values: 0+100x3 300x30 300+50x55 }
      - { series: 'larch_ingester_adopted_rows_total', values: 0 500x33 500+10x55 }
    alert_rule_test:
      - { eval_time: 5m, alertname: LarchTooFewCopies }
      - { eval_time: 17m, alertname: LarchTooFewCopies }
      - { eval_time: 5m, alertname: LarchRowsAdopted }
      - { eval_time: 22m, alertname: LarchRowsAdopted }
      - eval_time: 60m
        alertname: LarchTooFewCopies
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 50% of new lines have fewer copies than the replication factor
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchtoofewcopies
      - eval_time: 60m
        alertname: LarchRowsAdopted
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: Backups keep adopting rows, so a primary cannot be reached
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchrowsadopted

  - name: one backup never releases copies, one does every two hours, one has none
    interval: 1m
    input_series:
      - { series: 'larch_ingester_unsettled_bytes{pod="a"}', values: 10+10x240 }
      - { series: 'larch_ingester_unsettled_bytes{pod="b"}', values: 10+10x120 10+10x120 }
      - { series: 'larch_ingester_unsettled_bytes{pod="c"}', values: 0x240 }
    alert_rule_test:
      - { eval_time: 170m, alertname: LarchCopiesUnsettled }
      - eval_time: 200m
        alertname: LarchCopiesUnsettled
        exp_alerts:
          - exp_labels: { pod: a, severity: warning }
            exp_annotations:
              summary: A backup has released no copies for three hours; its disk fills
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchcopiesunsettled

  - name: a compactor never completes a sweep, another process has no compactor
    interval: 1m
    input_series:
      - { series: 'larch_compactor_last_complete_sweep_timestamp_seconds{pod="compactor"}', values: 0x1700 }
      - { series: 'process_start_time_seconds{pod="compactor"}', values: 0x1700 }
      - { series: 'process_start_time_seconds{pod="querier"}', values: 90000x1700 }
    alert_rule_test:
      - { eval_time: 23h, alertname: LarchSweepLate }
      - eval_time: 27h
        alertname: LarchSweepLate
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The last complete sweep was 1d 3h 0m 0s ago; the bucket keeps unreferenced objects
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchsweeplate

  - name: a tenant pushes more than it may
    interval: 1m
    input_series:
      - { series: 'loki_discarded_bytes_total{tenant="shop",reason="rate_limited"}', values: 0+10x60 }
      - { series: 'loki_distributor_bytes_received_total{tenant="shop"}', values: 0+100x60 }
      - { series: 'loki_distributor_bytes_received_total{tenant="quiet"}', values: 0+100x60 }
    alert_rule_test:
      - eval_time: 40m
        alertname: LarchLinesDiscarded
        exp_alerts:
          - exp_labels: { tenant: shop, severity: warning }
            exp_annotations:
              summary: 10% of the bytes of tenant shop are discarded
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlinesdiscarded

  - name: a rule of a tenant fails
    interval: 1m
    input_series:
      - { series: 'loki_prometheus_rule_evaluation_failures_total{user="shop",rule_group="errors"}', values: 0+1x30 }
      - { series: 'loki_prometheus_rule_evaluation_failures_total{user="quiet",rule_group="errors"}', values: 3x30 }
    alert_rule_test:
      - eval_time: 20m
        alertname: LarchRulesFail
        exp_alerts:
          - exp_labels: { user: shop, rule_group: errors, severity: warning }
            exp_annotations:
              summary: Rules of tenant shop in errors fail; their alerts do not fire
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/processes.md#larchrulesfail

  - name: one process keeps failing to store its usage, and another fails once
    interval: 1m
    input_series:
      - { series: 'larch_usage_write_failures_total{pod="a"}', values: 0+1x30 }
      - { series: 'larch_usage_write_failures_total{pod="b"}', values: 0 1x30 }
    alert_rule_test:
      - { eval_time: 10m, alertname: LarchUsageNotStored }
      - eval_time: 20m
        alertname: LarchUsageNotStored
        exp_alerts:
          - exp_labels: { pod: a, severity: warning }
            exp_annotations:
              summary: A process cannot store its usage, so bills are too low
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/processes.md#larchusagenotstored

  - name: the access file stays broken, and a certificate is repaired at once
    interval: 1m
    input_series:
      - { series: 'larch_reload_failed{files="access",pod="a"}', values: 0 1x20 }
      - { series: 'larch_reload_failed{files="access",pod="b"}', values: 0 1x20 }
      - { series: 'larch_reload_failed{files="http_tls",pod="a"}', values: 0x8 1 1 0x10 }
    alert_rule_test:
      - { eval_time: 3m, alertname: LarchReloadFailed }
      - eval_time: 10m
        alertname: LarchReloadFailed
        exp_alerts:
          - exp_labels: { files: access, severity: warning }
            exp_annotations:
              summary: The changed files for access are invalid; their previous version stays in use
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/access.md#larchreloadfailed

  - name: credentials cannot be checked; wrong keys and a short outage are no reason for an alert
    interval: 1m
    input_series:
      - { series: 'larch_access_denials_total{namespace="logs",reason="unavailable"}', values: 0+5x20 }
      - { series: 'larch_access_denials_total{namespace="attacked",reason="unauthenticated"}', values: 0+900x20 }
      - { series: 'larch_access_denials_total{namespace="short",reason="unavailable"}', values: 0x4 9x15 }
    alert_rule_test:
      - eval_time: 10m
        alertname: LarchAccessUnavailable
        exp_alerts:
          - exp_labels: { namespace: logs, severity: warning }
            exp_annotations:
              summary: Credentials cannot be checked, so requests get 503
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/access.md#larchaccessunavailable

  - name: one audit record is dropped
    interval: 1m
    input_series:
      - { series: 'larch_audit_dropped_records_total{reason="queue_full",pod="a"}', values: 0x4 1x30 }
      - { series: 'larch_audit_dropped_records_total{reason="queue_full",pod="b"}', values: 7x35 }
    alert_rule_test:
      - eval_time: 10m
        alertname: LarchAuditRecordsDropped
        exp_alerts:
          - exp_labels: { pod: a, severity: warning }
            exp_annotations:
              summary: The audit log is incomplete, because records were dropped
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/access.md#larchauditrecordsdropped
      - { eval_time: 30m, alertname: LarchAuditRecordsDropped }

  - name: the 99th percentile has the name that Loki's dashboards read
    interval: 1m
    input_series:
      - { series: 'loki_request_duration_seconds_bucket{job="logs/all",route="ready",le="0.1"}', values: 0+10x10 }
      - { series: 'loki_request_duration_seconds_bucket{job="logs/all",route="ready",le="+Inf"}', values: 0+10x10 }
    promql_expr_test:
      - expr: cluster_job_route:loki_request_duration_seconds:99quantile
        eval_time: 5m
        exp_samples:
          - { labels: 'cluster_job_route:loki_request_duration_seconds:99quantile{job="logs/all",route="ready"}', value: 0.09899999999999999 }

  - name: one agent cannot send and falls behind, another is busy and well
    interval: 1m
    input_series:
      - { series: 'larch_agent_lag_bytes{pod="a",path="1"}', values: 60000000x30 }
      - { series: 'larch_agent_lag_bytes{pod="a",path="2"}', values: 60000000x30 }
      - { series: 'larch_agent_lag_bytes{pod="b",path="1"}', values: 60000000x30 }
      - { series: 'larch_agent_unacked_bytes{pod="a"}', values: 1000x30 }
      - { series: 'larch_agent_unacked_bytes{pod="b"}', values: 1000x30 }
      - { series: 'promtail_sent_entries_total{pod="b"}', values: 0+10x30 }
      - { series: 'promtail_dropped_entries_total{pod="b",reason="line_too_long"}', values: 0+1x30 }
      - { series: 'larch_agent_lost_bytes_total{pod="a",reason="truncated"}', values: _x10 500x30 }
      - { series: 'larch_agent_lost_bytes_total{pod="b",reason="truncated"}', values: 0x40 }
      - { series: 'larch_agent_missing_files_total{pod="a",reason="vanished"}', values: _x10 1x30 }
      - { series: 'larch_agent_missing_files_total{pod="b",reason="vanished"}', values: 0x40 }
      - { series: 'larch_agent_missing_files_total{pod="b",reason="ended"}', values: 0+1x40 }
    alert_rule_test:
      - eval_time: 20m
        alertname: LarchAgentLags
        exp_alerts:
          - exp_labels: { pod: a, severity: warning }
            exp_annotations:
              summary: 'An agent is 120MB behind its files'
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentlags
      - eval_time: 20m
        alertname: LarchAgentCannotSend
        exp_alerts:
          - exp_labels: { pod: a, severity: critical }
            exp_annotations:
              summary: 'An agent has lines, but Larch accepts none'
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentcannotsend
      - eval_time: 20m
        alertname: LarchAgentDropsLines
        exp_alerts:
          - exp_labels: { pod: b, reason: line_too_long, severity: warning }
            exp_annotations:
              summary: 'Lines of an agent are refused: line_too_long'
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentdropslines
      - eval_time: 12m
        alertname: LarchAgentLostBytes
        exp_alerts:
          - exp_labels: { pod: a, reason: truncated, severity: critical }
            exp_annotations:
              summary: 'An agent has lost logs: truncated'
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentlostbytes
      - { eval_time: 35m, alertname: LarchAgentLostBytes }
      - eval_time: 12m
        alertname: LarchAgentMissesFiles
        exp_alerts:
          - exp_labels: { pod: a, reason: vanished, severity: warning }
            exp_annotations:
              summary: 'An agent may have missed lines of a file: vanished'
              runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentmissesfiles
      - { eval_time: 35m, alertname: LarchAgentMissesFiles }

# Rules for incoming lines. Put them into `limits_config`, or below a tenant in the overrides, and add an `ingest_rules_key`.
# docs/ingest-rules.md explains them.
ingest_rules:
  - name: health-checks
    selector: '{} |= "GET /health"'
    action: drop
  - name: debug
    selector: '{} | detected_level="debug"'
    action: sample
    keep: 0.1
    by: request_id
  - name: secrets
    action: redact
    patterns: [token, password, card]
  - name: people
    action: pseudonymize
    patterns: [email, ip]
  - name: pods
    action: move_to_metadata
    labels: [pod]

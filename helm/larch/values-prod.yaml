# Three zones. Each tenant may push 4 MB/s until you raise ingestion_rate_mb. Keep it well below 1 TB a day, where everyday
# queries fail: see "Sizes" in docs/install.md.
mode: cluster
tenants: true
access: { secret: larch-access } # docs/install.md creates it under "Require keys"
storage:
  s3: { bucket: larch-prod, region: eu-central-1 }
disk: { size: 100Gi }
config:
  common: { ring: { zone_awareness_enabled: true } }
agent:
  tenant: kubernetes
  labels: { cluster: prod }
  resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 512Mi } }
ingress: { enabled: true, host: logs.example.com, tlsSecret: larch-tls }
networkPolicy:
  enabled: true
  from:
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: monitoring } }
    - namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: ingress } }
monitoring: { serviceMonitor: true, rules: true, dashboards: true }
roles:
  distributor:
    scale: { min: 3, max: 12 }
    resources: { requests: { cpu: "1", memory: 1Gi }, limits: { memory: 2Gi } }
  ingester:
    replicas: 6
    resources: { requests: { cpu: "2", memory: 4Gi }, limits: { memory: 8Gi } }
  querier:
    scale: { min: 3, max: 20 }
    resources: { requests: { cpu: "2", memory: 2Gi }, limits: { memory: 4Gi } }
  # A SQL statement uses one core.
  query-frontend:
    resources: { requests: { cpu: "1", memory: 2Gi }, limits: { memory: 2Gi } }
  index-gateway:
    replicas: 3
  # A merge uses one core, and a line is merged up to twice. One core merges about 25 MB/s of pushes.
  compactor:
    resources: { requests: { cpu: "2", memory: 1Gi }, limits: { memory: 2Gi } }

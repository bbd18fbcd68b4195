# A whole cluster on one small node: two cores and 4 GB of memory.
mode: cluster
storage:
  s3: { bucket: larch-dev, region: eu-central-1 }
disk: { size: 5Gi }
config:
  server: { log_level: debug }
  querier: { max_concurrent: 2, engine: { max_memory: 64MB } }
agent:
  labels: { cluster: dev }
  resources: { requests: { cpu: 10m, memory: 32Mi }, limits: { memory: 128Mi } }
roles:
  distributor:    { replicas: 1, resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 256Mi } } }
  ingester:       { replicas: 3, resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 512Mi } } }
  querier:        { replicas: 1, resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 512Mi } } }
  query-frontend: { replicas: 1, resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 512Mi } } }
  index-gateway:  { replicas: 1, resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 256Mi } } }
  compactor:      { replicas: 1, resources: { requests: { cpu: 50m, memory: 64Mi }, limits: { memory: 256Mi } } }
  ruler:          { replicas: 1, resources: { requests: { cpu: 20m, memory: 64Mi }, limits: { memory: 256Mi } } }

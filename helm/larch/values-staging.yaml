# The shape of production with the smallest number of pods. Each tenant may push 4 MB/s.
mode: cluster
tenants: true
access: { secret: larch-access } # docs/install.md creates it under "Require keys"
storage:
  s3: { bucket: larch-staging, region: eu-central-1 }
agent: { tenant: kubernetes, labels: { cluster: staging } }
ingress: { enabled: true, host: logs.staging.example.com, tlsSecret: larch-tls }
networkPolicy: { enabled: true }
monitoring: { serviceMonitor: true, rules: true, dashboards: true }

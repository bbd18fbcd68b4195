# Turns on everything that the overlays of the chart leave off, for `cargo xtask deploy-check`.
fullnameOverride: logs
replicas: 3
tenants: true
access:
  secret: keys
  oidc:
    issuer: https://login.example.com
    audience: logs
    groupsClaim: realm_access.roles
    tenantClaim: team
    clientId: larch
    publicUrl: https://logs.example.com
    scopes: [openid, groups]
  audit: { retention: 365d, tenant: audit, trustedProxies: [10.0.0.0/8] }
retention: 30d
storage: { s3: { bucket: logs, region: eu-central-1 }, secret: s3 }
tls: { secret: certificate }
config:
  server: { http_listen_address: 0.0.0.0, otlp_listen_port: 4317 }
  ruler: { rule_path: /scratch/rules }
  distributor: { otlp_config: { default_resource_attributes_as_index_labels: [service.name] } }
  limits_config: { discover_service_name: [app], otlp_config: { severity_text_as_label: true } }
overrides: { team-a: { retention_period: 7d } }
rules:
  team-a:
    configMaps: [more-rules]
    files:
      shop.yaml:
        groups:
          - name: shop
            rules: [{ alert: NoLogs, expr: 'absent_over_time({app="shop"}[15m])', annotations: { summary: "{{ $labels.app }}" } }]
commonLabels: { team: platform }
podLabels: { tier: logs }
podAnnotations: { note: text }
pod: { nodeSelector: { kubernetes.io/os: linux }, initContainers: [{ name: first, image: busybox }] }
extraVolumes: [{ name: scratch, emptyDir: {} }]
extraVolumeMounts: [{ name: scratch, mountPath: /scratch }]
extraContainers: [{ name: second, image: busybox }]
extraObjects: [{ apiVersion: v1, kind: ConfigMap, metadata: { name: more-rules } }]
service: { type: LoadBalancer, annotations: { note: text } }
httpRoute: { enabled: true, parentRefs: [{ name: gateway }], hostnames: [logs.example.com] }
monitoring: { serviceMonitor: true }
agent:
  tenant: nodes
  labels: { cluster: east }
  caSecret: authority
  leanLabels: true
  otlp: true
  env: [{ name: SITE, value: east }]
  config:
    scrape_configs: [{ job_name: audit, static_configs: [{ labels: { job: audit, __path__: /var/log/audit/*.log } }] }]

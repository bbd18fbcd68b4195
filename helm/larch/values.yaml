# single: the ingesters run all roles. cluster: each entry of `roles` is a workload of its own.
# agent: only the agent, which sends to the Larch at agent.url.
mode: single
replicas: 1 # of single; more than 1 needs a bucket
resources: { requests: { cpu: 250m, memory: 512Mi }, limits: { memory: 4Gi } } # of single; SQL gets an eighth of the limit

# Copies of each line until its upload; needs as many ingesters. Only a single pod keeps one copy regardless.
replicationFactor: 3

retention: "" # for example 30d; empty keeps logs forever

image:
  repository: ghcr.io/larch-db/larch
  tag: "" # empty: the chart's appVersion
  digest: "" # sha256:…; wins over tag
  pullPolicy: IfNotPresent
  pullSecrets: [] # [{name: …}]

tenants: false # true: every request names its tenant in the header X-Scope-OrgID

# The collector on each node; see docs/agent.md. It needs host paths, so its namespace must allow privileged pods.
agent:
  enabled: true
  url: "" # of the mode agent, for example https://logs.example.com
  tenant: "" # empty: kubernetes with `tenants: true`, else that of the agents' present key, or fake
  labels: {} # for every line, for example {cluster: east}
  secret: "" # Secret whose entry agent-key has the role write; empty: with access.secret, the chart creates one
  caSecret: "" # Secret with the ca.crt of the server; without it, the certificate of this release's own server is not checked
  pods: true # false: only the scrape_configs in `config` are read
  leanLabels: false # true: the pods of a workload share their streams, and pod and node are structured metadata
  events: true # one more pod sends the events of the cluster, and its OOM kills
  otlp: false # true: the Service NAME-agent receives OTLP on 4317 and 4318, from any pod and without a key
  config: {} # Promtail's configuration; wins over the chart's. It is a ConfigMap, so write a password as ${NAME} of `env`
  hostPaths: [/var/log, /var/lib/docker/containers] # mounted read-only; for events only if `config` or `env` names a file in them
  stateDirectory: /var/lib/larch-agent # on the node; each release has a folder in it
  env: []
  resources: { requests: { cpu: 20m, memory: 48Mi }, limits: { memory: 256Mi } }
  pod: { tolerations: [{ operator: Exists }], nodeSelector: { kubernetes.io/os: linux } } # merged into its spec

# Keys, single sign-on and the audit log. Read "Require keys" in the install guide first.
access:
  # Secret with access.yaml, admin-key and cluster-secret, and with monitor-key for monitoring.serviceMonitor.
  # It turns access control and tenants on. A change of access.yaml needs no restart.
  secret: ""
  enforce: true # false: the servers let everybody in; the first of two upgrades that turn access control off
  proxyAuthenticates: false # true: allows ingress and httpRoute without `secret`, because a proxy checks all clients
  # Empty values mean Larch's defaults. The secret of the client is oidc_client_secret in access.yaml.
  oidc:
    issuer: "" # for example https://login.example.com
    audience: "" # that bearer tokens must have
    groupsClaim: ""
    tenantClaim: ""
    clientId: "" # turns on the login of browsers
    publicUrl: "" # for example https://logs.example.com; the provider must allow redirects to its /login/callback
    scopes: []
  # Records wait for their upload in /var/larch/audit, which is temporary in pods without a disk.
  audit:
    retention: "" # for example 365d
    tenant: "" # also gets the records, for queries and alerts
    trustedProxies: [] # networks whose X-Forwarded-For is believed, such as that of the ingress controller

storage:
  # Without a bucket, a single process stores everything on its disk.
  s3: { bucket: "", region: "", endpoint: "", kmsKeyId: "" }
  secret: "" # Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; empty: the pod's own identity

# Size of the disk of each pod that has one. The install guide describes how to grow it.
disk: { size: 20Gi, class: "" }

tls:
  secret: "" # Secret with tls.crt and tls.key; turns port 3100 into HTTPS
  optional: false # true: the port still accepts plain HTTP, while clients move

config: {} # any setting of Larch, as in its configuration file; wins over those that the chart sets
overrides: {} # limits per tenant, {tenant: {limit: value}}; a change needs no restart
rules: {} # {tenant: {files: {shop.yaml: {groups: […]}}, configMaps: [name]}}; without tenants, the tenant is fake
env: [] # environment variables; LARCH__BLOCK__KEY sets block.key, for example from a Secret
envFrom: []
mounts: {} # {directory: name of a Secret}, for example certificates
skipVerifyJob: false # true: config, overrides and rules are not verified, for volumes or variables that only servers can get

fullnameOverride: "" # start of all names; cannot be changed later
commonLabels: {}
podLabels: {}
podAnnotations: {}
pod: {} # merged into the spec of every pod but the agent's: nodeSelector, tolerations, affinity, priorityClassName, …
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
extraObjects: [] # used as they are, not as templates

# Workloads of cluster. `disk: true` makes a StatefulSet with disks, otherwise it is a Deployment.
# `scale: {min: 2, max: 10, cpu: 70}` replaces `replicas` with an autoscaler, only without a disk.
# `pod` is merged into the pod's spec.
roles:
  distributor:
    replicas: 2
    resources: { requests: { cpu: 500m, memory: 512Mi }, limits: { memory: 1Gi } }
  ingester:
    replicas: 3
    disk: true
    resources: { requests: { cpu: "1", memory: 2Gi }, limits: { memory: 4Gi } }
  querier:
    replicas: 2
    resources: { requests: { cpu: "1", memory: 1Gi }, limits: { memory: 2Gi } }
  query-frontend:
    replicas: 2
    resources: { requests: { cpu: 250m, memory: 512Mi }, limits: { memory: 2Gi } } # SQL gets half of the limit
  index-gateway:
    replicas: 2
    resources: { requests: { cpu: 250m, memory: 1Gi }, limits: { memory: 2Gi } }
  compactor:
    replicas: 1
    resources: { requests: { cpu: 250m, memory: 512Mi }, limits: { memory: 2Gi } }
  ruler:
    replicas: 1
    disk: true
    resources: { requests: { cpu: 100m, memory: 256Mi }, limits: { memory: 1Gi } }

serviceAccount:
  create: true
  name: "" # empty: the release's name
  annotations: {} # for example eks.amazonaws.com/role-arn

service: { type: ClusterIP, annotations: {} }

# Both route the APIs for tenants, and no operational pages. They need access.secret or access.proxyAuthenticates.
ingress: { enabled: false, className: "", host: "", tlsSecret: "", annotations: {} }
httpRoute: { enabled: false, parentRefs: [], hostnames: [], annotations: {} }

# `from`: who may call the HTTP port and those of inputs, as in a NetworkPolicy; empty allows everybody.
networkPolicy: { enabled: false, from: [] }

# Objects of the Prometheus operator, if it is installed, and ConfigMaps for Grafana's dashboard sidecar.
monitoring: { serviceMonitor: false, rules: false, dashboards: false, labels: {} }

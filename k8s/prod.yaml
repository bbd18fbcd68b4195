# Rendered from helm/larch with values-prod.yaml by `cargo xtask deploy-check --write`.
apiVersion: v1
kind: Namespace
metadata: { name: larch }
---
# Source: larch/templates/agent.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: larch-agent
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-agent
    app.kubernetes.io/version: 0.1.0
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/instance: "larch" }
    matchExpressions: [{ key: app.kubernetes.io/name, operator: In, values: [larch-agent, larch-events] }]
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 9080 }]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: ingress
---
# Source: larch/templates/network.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: larch
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 3100 }]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: ingress
    - ports: [{ port: 3100 }]
      from:
        - podSelector:
            matchLabels: { app.kubernetes.io/instance: "larch" }
            matchExpressions: [{ key: app.kubernetes.io/name, operator: In, values: [larch-agent, larch-events] }]
    - ports: [{ port: 3100 }, { port: 9095 }, { port: 7946, protocol: UDP }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: larch
              app.kubernetes.io/instance: larch
---
# Source: larch/templates/workloads.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: larch-distributor
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [distributor] }
---
# Source: larch/templates/workloads.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: larch-index-gateway
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [index-gateway] }
---
# Source: larch/templates/workloads.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: larch-ingester
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [ingester, ring-guard] }
---
# Source: larch/templates/workloads.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: larch-querier
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [querier] }
---
# Source: larch/templates/workloads.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: larch-query-frontend
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [query-frontend] }
---
# Source: larch/templates/account.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: larch
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
automountServiceAccountToken: false
---
# Source: larch/templates/agent-key.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: larch-agent-key
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
---
# Source: larch/templates/agent.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: larch-agent
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-agent
    app.kubernetes.io/version: 0.1.0
---
# Source: larch/templates/events.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: larch-events
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-events
    app.kubernetes.io/version: 0.1.0
---
# Source: larch/templates/agent-key.yaml
apiVersion: v1
kind: Secret
metadata:
  name: larch-agent-key
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
---
# Source: larch/templates/agent.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: larch-agent-config
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-agent
    app.kubernetes.io/version: 0.1.0
data:
  config.yaml: |
    clients:
    - bearer_token_file: /etc/larch-key/key
      external_labels:
        cluster: prod
      name: larch
      tenant_id: kubernetes
      url: http://larch.larch:3100/loki/api/v1/push
    server:
      health_check_target: false
      http_listen_address: 0.0.0.0
      http_listen_port: 9080
---
# Source: larch/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: larch-config-9d151e2544
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
  annotations:
    argocd.argoproj.io/sync-options: PruneLast=true
data:
  config.yaml: |
    access:
      file: /etc/larch-access/access.yaml
    auth_enabled: true
    common:
      path_prefix: /var/larch
      replication_factor: 3
      ring:
        zone_awareness_enabled: true
    ingester:
      wal:
        replay_memory_ceiling: 4096MB
    limits_config:
      max_global_streams_per_user: 50000
    memberlist:
      cluster_label: larch/larch
      join_members:
      - larch-gossip
      previous_cluster_secret: bucket
    runtime_config:
      file: /etc/larch/overrides.yaml
    server:
      grpc_server_max_recv_msg_size: 100MB
      grpc_server_max_send_msg_size: 100MB
    shutdown_delay: 5s
    sql:
      max_memory: 1024MB
    storage_config:
      object_store:
        s3:
          bucket_name: larch-prod
          region: eu-central-1
---
# Source: larch/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: larch-overrides
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
data:
  overrides.yaml: |
    overrides: {}
---
# Source: larch/templates/events.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: larch-events-config
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-events
    app.kubernetes.io/version: 0.1.0
data:
  config.yaml: |
    clients:
    - bearer_token_file: /etc/larch-key/key
      external_labels:
        cluster: prod
      name: larch
      tenant_id: kubernetes
      url: http://larch.larch:3100/loki/api/v1/push
    server:
      health_check_target: false
      http_listen_address: 0.0.0.0
      http_listen_port: 9080
---
# Source: larch/templates/agent.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: larch-larch-agent
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
rules: [{ apiGroups: [""], resources: [pods], verbs: [get, list, watch] }]
---
# Source: larch/templates/events.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: larch-larch-events
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
rules: [{ apiGroups: [""], resources: [events, pods], verbs: [list, watch] }]
---
# Source: larch/templates/agent.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: larch-larch-agent
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: larch-larch-agent }
subjects: [{ kind: ServiceAccount, name: larch-agent, namespace: larch }]
---
# Source: larch/templates/events.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: larch-larch-events
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: larch-larch-events }
subjects: [{ kind: ServiceAccount, name: larch-events, namespace: larch }]
---
# Source: larch/templates/agent-key.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: larch-agent-key
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
rules: [{ apiGroups: [""], resources: [secrets], resourceNames: [larch-agent-key], verbs: [get, patch] }]
---
# Source: larch/templates/agent-key.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: larch-agent-key
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: larch-agent-key }
subjects: [{ kind: ServiceAccount, name: larch-agent-key, namespace: larch }]
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-compactor
  namespace: larch
  labels:
    app.kubernetes.io/component: compactor
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: compactor
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-distributor
  namespace: larch
  labels:
    app.kubernetes.io/component: distributor
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: distributor
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-index-gateway
  namespace: larch
  labels:
    app.kubernetes.io/component: index-gateway
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: index-gateway
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-ingester
  namespace: larch
  labels:
    app.kubernetes.io/component: ingester
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: ingester
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-querier
  namespace: larch
  labels:
    app.kubernetes.io/component: querier
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: querier
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-query-frontend
  namespace: larch
  labels:
    app.kubernetes.io/component: query-frontend
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: query-frontend
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-ruler
  namespace: larch
  labels:
    app.kubernetes.io/component: ruler
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    app.kubernetes.io/component: ruler
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    larch/entry: "true"
  ports:
    - name: http-metrics
      port: 3100
    - name: grpc
      port: 9095
---
# Source: larch/templates/network.yaml
apiVersion: v1
kind: Service
metadata:
  name: larch-gossip
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: larch
    app.kubernetes.io/instance: larch
    larch/gossip: "true"
  ports: [{ name: gossip, port: 7946, protocol: UDP }]
---
# Source: larch/templates/agent.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: larch-agent
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-agent
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/instance: larch
      app.kubernetes.io/name: larch-agent
  updateStrategy: { rollingUpdate: { maxUnavailable: 10% } }
  template:
    metadata:
      annotations:
        larch/config: 5cafc4698f
      labels:
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch-agent
        app.kubernetes.io/version: 0.1.0
    spec:
      containers:
      - args:
        - --config.file=/etc/larch-agent/config.yaml
        - --state-dir=/var/lib/larch-agent
        - --kubernetes
        command:
        - larch-agent
        env:
        - name: HOSTNAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        name: agent
        ports:
        - containerPort: 9080
          name: http-metrics
        readinessProbe:
          httpGet:
            path: /ready
            port: http-metrics
          periodSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch-agent
          name: config
          readOnly: true
        - mountPath: /var/lib/larch-agent
          name: state
        - mountPath: /var/log
          name: host-0
          readOnly: true
        - mountPath: /var/lib/docker/containers
          name: host-1
          readOnly: true
        - mountPath: /etc/larch-key
          name: key
          readOnly: true
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        runAsGroup: 0
        runAsUser: 0
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch-agent
      tolerations:
      - operator: Exists
      volumes:
      - configMap:
          name: larch-agent-config
        name: config
      - hostPath:
          path: /var/lib/larch-agent/larch/larch
          type: DirectoryOrCreate
        name: state
      - hostPath:
          path: /var/log
        name: host-0
      - hostPath:
          path: /var/lib/docker/containers
        name: host-1
      - name: key
        secret:
          items:
          - key: agent-key
            path: key
          optional: true
          secretName: larch-agent-key
---
# Source: larch/templates/events.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-events
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch-events
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/instance: larch
      app.kubernetes.io/name: larch-events
  template:
    metadata:
      annotations:
        larch/config: 5cafc4698f
      labels:
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch-events
        app.kubernetes.io/version: 0.1.0
    spec:
      containers:
      - args:
        - --config.file=/etc/larch-agent/config.yaml
        - --state-dir=/var/lib/larch-agent
        - --kubernetes-events
        command:
        - larch-agent
        env:
        - name: HOSTNAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        name: agent
        ports:
        - containerPort: 9080
          name: http-metrics
        readinessProbe:
          httpGet:
            path: /ready
            port: http-metrics
          periodSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch-agent
          name: config
          readOnly: true
        - mountPath: /var/lib/larch-agent
          name: state
        - mountPath: /etc/larch-key
          name: key
          readOnly: true
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch-events
      volumes:
      - configMap:
          name: larch-events-config
        name: config
      - emptyDir: {}
        name: state
      - name: key
        secret:
          items:
          - key: agent-key
            path: key
          optional: true
          secretName: larch-agent-key
---
# Source: larch/templates/guard.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-ring-guard
  namespace: larch
  labels:
    app.kubernetes.io/component: ring-guard
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels:
      app.kubernetes.io/component: ring-guard
      app.kubernetes.io/instance: larch
      app.kubernetes.io/name: larch
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ring-guard
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
    spec:
      automountServiceAccountToken: false
      containers:
      - command:
        - larchctl
        - ring
        - watch
        - --addr
        - http://larch-ingester:3100
        env:
        - name: LARCH_TOKEN_FILE
          value: /etc/larch-key/key
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        name: ring-guard
        readinessProbe:
          exec:
            command:
            - larchctl
            - ring
            - status
            - --addr
            - http://larch-ingester:3100
          failureThreshold: 1
          periodSeconds: 5
          timeoutSeconds: 15
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch-key
          name: key
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 1
      volumes:
      - name: key
        secret:
          items:
          - key: monitor-key
            path: key
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-compactor
  namespace: larch
  labels:
    app.kubernetes.io/component: compactor
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 1
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: compactor
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: compactor
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=compactor
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: compactor
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: "2"
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: compactor
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: compactor
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-distributor
  namespace: larch
  labels:
    app.kubernetes.io/component: distributor
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: distributor
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: distributor
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
        larch/entry: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=distributor
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: distributor
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: "1"
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: distributor
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: distributor
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-index-gateway
  namespace: larch
  labels:
    app.kubernetes.io/component: index-gateway
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 3
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: index-gateway
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: index-gateway
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=index-gateway
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: index-gateway
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 250m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: index-gateway
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: index-gateway
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-querier
  namespace: larch
  labels:
    app.kubernetes.io/component: querier
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: querier
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: querier
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=querier
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: querier
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 4Gi
          requests:
            cpu: "2"
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: querier
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: querier
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: larch-query-frontend
  namespace: larch
  labels:
    app.kubernetes.io/component: query-frontend
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 2
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: query-frontend
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: query-frontend
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=query-frontend
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: query-frontend
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: "1"
            memory: 2Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: query-frontend
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: query-frontend
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: larch-distributor
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: larch-distributor }
  minReplicas: 3
  maxReplicas: 12
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } }
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{ type: Pods, value: 1, periodSeconds: 120 }]
---
# Source: larch/templates/workloads.yaml
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: larch-querier
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: larch-querier }
  minReplicas: 3
  maxReplicas: 20
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } }
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{ type: Pods, value: 1, periodSeconds: 120 }]
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: larch-ingester
  namespace: larch
  labels:
    app.kubernetes.io/component: ingester
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
  annotations:
    larch/bucket: s3://larch-prod
    larch/endpoint: ""
    larch/replicas: "1"
    larch/replication-factor: "3"
    larch/roles.ingester.replicas: "6"
spec:
  replicas: 6
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: ingester
  serviceName: larch-gossip
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 100Gi } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ingester
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=ingester
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: ingester
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 8Gi
          requests:
            cpu: "2"
            memory: 4Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 600
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: ingester
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: ingester
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/workloads.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: larch-ruler
  namespace: larch
  labels:
    app.kubernetes.io/component: ruler
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  replicas: 1
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
      app.kubernetes.io/component: ruler
  serviceName: larch-gossip
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 100Gi } }
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ruler
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/gossip: "true"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - -config.file=/etc/larch/config.yaml
        - -target=ruler
        env:
        - name: LARCH__COMMON__INSTANCE_ADDR
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: LARCH__MEMBERLIST__CLUSTER_SECRET
          valueFrom:
            secretKeyRef:
              key: cluster-secret
              name: larch-access
        - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /ready?alive
            port: http-metrics
            scheme: HTTP
          periodSeconds: 20
          timeoutSeconds: 5
        name: ruler
        ports:
        - containerPort: 3100
          name: http-metrics
        - containerPort: 9095
          name: grpc
        - containerPort: 7946
          name: gossip
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /ready
            port: http-metrics
            scheme: HTTP
          periodSeconds: 5
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 256Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
        - mountPath: /etc/larch-access
          name: access-file
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch
      terminationGracePeriodSeconds: 600
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: ruler
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: ruler
            app.kubernetes.io/instance: larch
            app.kubernetes.io/name: larch
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: larch-config-9d151e2544
          - configMap:
              name: larch-overrides
      - name: access-file
        secret:
          items:
          - key: access.yaml
            path: access.yaml
          secretName: larch-access
---
# Source: larch/templates/agent-key.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: larch-agent-key-0f1d1efe8f
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: larch
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: larch
        app.kubernetes.io/version: 0.1.0
        larch/job: agent-key
    spec:
      automountServiceAccountToken: true
      containers:
      - command:
        - larchctl
        - agent-key
        - larch
        - larch-agent-key
        - kubernetes
        - --addr
        - http://larch:3100
        env:
        - name: LARCH_TOKEN_FILE
          value: /etc/larch-key/key
        image: ghcr.io/larch-db/larch:0.1.0
        imagePullPolicy: IfNotPresent
        name: agent-key
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/larch-key
          name: key
          readOnly: true
      enableServiceLinks: false
      restartPolicy: OnFailure
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: larch-agent-key
      volumes:
      - name: key
        secret:
          items:
          - key: admin-key
            path: key
          secretName: larch-access
---
# Source: larch/templates/network.yaml
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: larch
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  tls: [{ hosts: [logs.example.com], secretName: larch-tls }]
  rules:
    - host: logs.example.com
      http:
        paths:
          - path: /loki
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /otlp
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /api/prom
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /prometheus
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /ui
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /api/events
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /ingest
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /elasticsearch
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /larch
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /login
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /logout
            pathType: Prefix
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /
            pathType: Exact
            backend: { service: { name: larch, port: { name: http-metrics } } }
          - path: /health
            pathType: Exact
            backend: { service: { name: larch, port: { name: http-metrics } } }
---
# Source: larch/templates/agent.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: larch-agent
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    matchLabels: { app.kubernetes.io/instance: "larch" }
    matchExpressions: [{ key: app.kubernetes.io/name, operator: In, values: [larch-agent, larch-events] }]
  podMetricsEndpoints:
    - port: http-metrics
      relabelings: [{ sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: instance }]
---
# Source: larch/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: larch
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  groups:
  - name: larch-agent
    rules:
    - alert: LarchAgentLags
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentlags
        summary: An agent is {{ $value | humanize }}B behind its files
      expr: sum by (cluster, namespace, pod, instance) (larch_agent_lag_bytes) > 100e6
      for: 15m
      labels:
        severity: warning
    - alert: LarchAgentCannotSend
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentcannotsend
        summary: An agent has lines, but Larch accepts none
      expr: |
        sum by (cluster, namespace, pod, instance) (larch_agent_unacked_bytes) > 0
        unless sum by (cluster, namespace, pod, instance) (rate(promtail_sent_entries_total[5m])) > 0
      for: 10m
      labels:
        severity: critical
    - alert: LarchAgentLostBytes
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentlostbytes
        summary: 'An agent has lost logs: {{ $labels.reason }}'
      expr: |
        sum by (cluster, namespace, pod, instance, reason) (increase(larch_agent_lost_bytes_total[15m])) > 0
        or sum by (cluster, namespace, pod, instance, reason) (larch_agent_lost_bytes_total unless larch_agent_lost_bytes_total offset 15m) > 0
      labels:
        severity: critical
    - alert: LarchAgentMissesFiles
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentmissesfiles
        summary: 'An agent may have missed lines of a file: {{ $labels.reason }}'
      expr: |
        sum by (cluster, namespace, pod, instance, reason) (increase(larch_agent_missing_files_total{reason!~"ended|emptied"}[15m])) > 0
        or sum by (cluster, namespace, pod, instance, reason) (larch_agent_missing_files_total{reason!~"ended|emptied"} unless larch_agent_missing_files_total offset 15m) > 0
      labels:
        severity: warning
    - alert: LarchAgentDropsLines
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/agent.md#larchagentdropslines
        summary: 'Lines of an agent are refused: {{ $labels.reason }}'
      expr: sum by (cluster, namespace, pod, instance, reason) (rate(promtail_dropped_entries_total[5m]))
        > 0
      for: 15m
      labels:
        severity: warning
  - name: larch-pushes
    rules:
    - alert: LarchPushesFail
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchpushesfail
        summary: '{{ $value | humanizePercentage }} of pushes fail'
      expr: |
        sum by (cluster, namespace) (rate(loki_request_duration_seconds_count{route=~"loki_api_v1_push|otlp_v1_logs|api_prom_push|larch_api_v1_lines|elasticsearch_(index_)?(bulk|type).*|.*[eE]xport", status_code=~"5.."}[5m]))
        / sum by (cluster, namespace) (rate(loki_request_duration_seconds_count{route=~"loki_api_v1_push|otlp_v1_logs|api_prom_push|larch_api_v1_lines|elasticsearch_(index_)?(bulk|type).*|.*[eE]xport"}[5m])) > 0.01
      for: 5m
      labels:
        severity: critical
    - alert: LarchLogDiskFilling
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlogdiskfilling
        summary: The disk of the write-ahead log is {{ $value | humanizePercentage }}
          full; pushes are refused from 85%
      expr: max by (cluster, namespace, pod, instance) (loki_ingester_wal_disk_usage_percent)
        > 0.75
      for: 10m
      labels:
        severity: warning
    - alert: LarchTenantSetAside
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchtenantsetaside
        summary: Rows of {{ $value }} tenants cannot be flushed; their pushes are refused
      expr: sum by (cluster, namespace, pod, instance) (larch_ingester_set_aside_tenants)
        > 0
      for: 5m
      labels:
        severity: critical
    - alert: LarchLinesDiscarded
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlinesdiscarded
        summary: '{{ $value | humanizePercentage }} of the bytes of tenant {{ $labels.tenant
          }} are discarded'
      expr: |
        sum by (cluster, namespace, tenant) (rate(loki_discarded_bytes_total[15m]))
        / sum by (cluster, namespace, tenant) (rate(loki_distributor_bytes_received_total[15m])) > 0.01
      for: 15m
      labels:
        severity: warning
    - alert: LarchLogDeleted
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlogdeleted
        summary: The write-ahead log was deleted while its ingester runs; pushes are
          refused
      expr: max by (cluster, namespace, pod, instance) (larch_wal_deleted) > 0
      labels:
        severity: critical
    - alert: LarchLogDamaged
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchlogdamaged
        summary: Parts of the write-ahead log cannot be read; rows are missing
      expr: |
        # Replay finds the damage, so the counters have their final value at the first scrape.
        sum by (cluster, namespace, pod, instance) (loki_ingester_wal_corruptions_total)
        + sum by (cluster, namespace, pod, instance) (larch_ingester_unreadable_records_total) > 0
        and max by (cluster, namespace, pod, instance) (time() - process_start_time_seconds) < 86400
      labels:
        severity: critical
    - alert: LarchBackupLogFails
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/pushes.md#larchbackuplogfails
        summary: An ingester cannot write its backup log; new rows have one copy fewer
      expr: |
        sum by (cluster, namespace, pod, instance) (rate(larch_ingester_backup_log_failures_total[5m]))
        + sum by (cluster, namespace, pod, instance) (larch_ingester_backup_log_deleted) > 0
      for: 10m
      labels:
        severity: warning
  - name: larch-queries
    rules:
    - alert: LarchQueriesFail
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/queries.md#larchqueriesfail
        summary: '{{ $value | humanizePercentage }} of queries fail'
      expr: |
        sum by (cluster, namespace) (rate(loki_request_duration_seconds_count{route=~"(loki_api_v1|api_prom)_.+", route!~".*_(push|tail)", status_code=~"5.."}[5m]))
        / sum by (cluster, namespace) (rate(loki_request_duration_seconds_count{route=~"(loki_api_v1|api_prom)_.+", route!~".*_(push|tail)"}[5m])) > 0.01
      for: 5m
      labels:
        severity: critical
    - alert: LarchQueriesRejected
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/queries.md#larchqueriesrejected
        summary: The query queue of tenant {{ $labels.user }} is full
      expr: sum by (cluster, namespace, user) (rate(loki_query_frontend_discarded_requests_total[5m]))
        > 0
      for: 5m
      labels:
        severity: warning
  - name: larch-storage
    rules:
    - alert: LarchUploadsStuck
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchuploadsstuck
        summary: Segments have waited {{ $value | humanizeDuration }} for their upload
      expr: max by (cluster, namespace) (larch_ingester_oldest_waiting_seconds) > 900
      for: 5m
      labels:
        severity: critical
    - alert: LarchBucketErrors
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchbucketerrors
        summary: '{{ $value | humanizePercentage }} of the operations {{ $labels.operation
          }} on the object store fail'
      expr: |
        sum by (cluster, namespace, operation) (rate(loki_objstore_bucket_operation_failures_total[5m]))
        / sum by (cluster, namespace, operation) (rate(loki_objstore_bucket_operations_total[5m])) > 0.05
      for: 15m
      labels:
        severity: warning
    - alert: LarchSegmentsUnannounced
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchsegmentsunannounced
        summary: '{{ $value }} days have segments that the catalog does not know; queries
          miss their rows'
      expr: max by (cluster, namespace) (larch_compactor_unannounced_partitions) > 0
      for: 15m
      labels:
        severity: critical
    - alert: LarchObjectsDamaged
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchobjectsdamaged
        summary: '{{ $value }} stored objects are missing or corrupt'
      expr: sum by (cluster, namespace) (larch_compactor_damaged_objects) > 0
      labels:
        severity: critical
    - alert: LarchCatalogDamaged
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchcatalogdamaged
        summary: Objects of the catalog were deleted; queries may miss rows
      expr: sum by (cluster, namespace) (increase(larch_catalog_missing_objects_total[1h]))
        > 0
      labels:
        severity: critical
    - alert: LarchSweepLate
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchsweeplate
        summary: The last complete sweep was {{ $value | humanizeDuration }} ago; the
          bucket keeps unreferenced objects
      expr: |
        time() - max by (cluster, namespace) (
          larch_compactor_last_complete_sweep_timestamp_seconds > 0
          or process_start_time_seconds and larch_compactor_last_complete_sweep_timestamp_seconds
        ) > 86400
      for: 1h
      labels:
        severity: warning
    - alert: LarchCompactionLate
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/storage.md#larchcompactionlate
        summary: The last complete compaction was {{ $value | humanizeDuration }} ago;
          queries get slower and expired logs stay
      expr: |
        time() - max by (cluster, namespace) (
          loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds > 0
          or process_start_time_seconds and loki_boltdb_shipper_compact_tables_operation_last_successful_run_timestamp_seconds
        ) > 86400
      for: 1h
      labels:
        severity: warning
  - name: larch-replication
    rules:
    - alert: LarchIngesterMissing
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchingestermissing
        summary: '{{ $value }} ingesters do not answer'
      expr: max by (cluster, namespace) (larch_ring_missing_nodes) > 0
      for: 5m
      labels:
        severity: warning
    - alert: LarchIngesterLost
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchingesterlost
        summary: An ingester is lost; the others take over the rows of which they have
          copies
      expr: |
        # Without replication, a lost ingester can leave the ring between two scrapes.
        max by (cluster, namespace) (larch_ring_lost_nodes) > 0
        or max by (cluster, namespace) (increase(loki_ingester_autoforget_unhealthy_ingesters_total[15m])) > 0
      labels:
        severity: critical
    - alert: LarchTooFewIngesters
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchtoofewingesters
        summary: Only {{ $value }} ingesters are left, fewer than each line should have
          copies
      expr: |
        max by (cluster, namespace) (loki_distributor_ingester_clients)
        < max by (cluster, namespace) (loki_distributor_replication_factor)
      for: 5m
      labels:
        severity: critical
    - alert: LarchTooFewCopies
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchtoofewcopies
        summary: '{{ $value | humanizePercentage }} of new lines have fewer copies than
          the replication factor'
      expr: |
        sum by (cluster, namespace) (rate(larch_distributor_underreplicated_rows_total[5m]))
        / sum by (cluster, namespace) (rate(loki_distributor_lines_received_total[5m])) > 0.01
      for: 15m
      labels:
        severity: critical
    - alert: LarchRowsAdopted
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchrowsadopted
        summary: Backups keep adopting rows, so a primary cannot be reached
      expr: sum by (cluster, namespace) (rate(larch_ingester_adopted_rows_total[10m]))
        > 0
      for: 20m
      labels:
        severity: warning
    - alert: LarchCopiesUnsettled
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/replication.md#larchcopiesunsettled
        summary: A backup has released no copies for three hours; its disk fills
      expr: |
        # Primaries flush within ingester.max_chunk_age, two hours. `resets` counts how often the gauge fell.
        max by (cluster, namespace, pod, instance) (
          larch_ingester_unsettled_bytes > 0 and resets(larch_ingester_unsettled_bytes[5m]) == 0
        )
      for: 3h
      labels:
        severity: warning
  - name: larch-processes
    rules:
    - alert: LarchPanic
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/processes.md#larchpanic
        summary: A process of {{ $labels.job }} has panicked
      expr: sum by (cluster, namespace, job) (increase(loki_panic_total[10m])) > 0
      labels:
        severity: critical
    - alert: LarchOverridesRejected
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/processes.md#larchoverridesrejected
        summary: The overrides of tenants are invalid; the last valid ones stay in force
      expr: min by (cluster, namespace, job) (loki_runtime_config_last_reload_successful)
        < 1
      for: 5m
      labels:
        severity: warning
    - alert: LarchRulesFail
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/processes.md#larchrulesfail
        summary: Rules of tenant {{ $labels.user }} in {{ $labels.rule_group }} fail;
          their alerts do not fire
      expr: sum by (cluster, namespace, user, rule_group) (increase(loki_prometheus_rule_evaluation_failures_total[10m]))
        > 0
      for: 10m
      labels:
        severity: warning
    - alert: LarchUsageNotStored
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/processes.md#larchusagenotstored
        summary: A process cannot store its usage, so bills are too low
      expr: sum by (cluster, namespace, pod, instance) (increase(larch_usage_write_failures_total[5m]))
        > 0
      for: 15m
      labels:
        severity: warning
  - name: larch-access
    rules:
    - alert: LarchReloadFailed
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/access.md#larchreloadfailed
        summary: The changed files for {{ $labels.files }} are invalid; their previous
          version stays in use
      expr: max by (cluster, namespace, files) (larch_reload_failed) > 0
      for: 5m
      labels:
        severity: warning
    - alert: LarchAccessUnavailable
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/access.md#larchaccessunavailable
        summary: Credentials cannot be checked, so requests get 503
      expr: sum by (cluster, namespace) (rate(larch_access_denials_total{reason="unavailable"}[2m]))
        > 0
      for: 5m
      labels:
        severity: warning
    - alert: LarchAuditRecordsDropped
      annotations:
        runbook_url: https://github.com/larch-db/larch/blob/main/docs/runbooks/access.md#larchauditrecordsdropped
        summary: The audit log is incomplete, because records were dropped
      expr: sum by (cluster, namespace, pod, instance) (increase(larch_audit_dropped_records_total[15m]))
        > 0
      labels:
        severity: warning
  - name: loki-requests
    rules:
    - expr: histogram_quantile(0.99, sum by (le, cluster, job) (rate(loki_request_duration_seconds_bucket[1m])))
      record: cluster_job:loki_request_duration_seconds:99quantile
    - expr: histogram_quantile(0.50, sum by (le, cluster, job) (rate(loki_request_duration_seconds_bucket[1m])))
      record: cluster_job:loki_request_duration_seconds:50quantile
    - expr: sum by (cluster, job) (rate(loki_request_duration_seconds_sum[1m])) / sum
        by (cluster, job) (rate(loki_request_duration_seconds_count[1m]))
      record: cluster_job:loki_request_duration_seconds:avg
    - expr: sum by (le, cluster, job) (rate(loki_request_duration_seconds_bucket[1m]))
      record: cluster_job:loki_request_duration_seconds_bucket:sum_rate
    - expr: sum by (cluster, job) (rate(loki_request_duration_seconds_sum[1m]))
      record: cluster_job:loki_request_duration_seconds_sum:sum_rate
    - expr: sum by (cluster, job) (rate(loki_request_duration_seconds_count[1m]))
      record: cluster_job:loki_request_duration_seconds_count:sum_rate
    - expr: histogram_quantile(0.99, sum by (le, cluster, job, route) (rate(loki_request_duration_seconds_bucket[1m])))
      record: cluster_job_route:loki_request_duration_seconds:99quantile
    - expr: histogram_quantile(0.50, sum by (le, cluster, job, route) (rate(loki_request_duration_seconds_bucket[1m])))
      record: cluster_job_route:loki_request_duration_seconds:50quantile
    - expr: sum by (cluster, job, route) (rate(loki_request_duration_seconds_sum[1m]))
        / sum by (cluster, job, route) (rate(loki_request_duration_seconds_count[1m]))
      record: cluster_job_route:loki_request_duration_seconds:avg
    - expr: sum by (le, cluster, job, route) (rate(loki_request_duration_seconds_bucket[1m]))
      record: cluster_job_route:loki_request_duration_seconds_bucket:sum_rate
    - expr: sum by (cluster, job, route) (rate(loki_request_duration_seconds_sum[1m]))
      record: cluster_job_route:loki_request_duration_seconds_sum:sum_rate
    - expr: sum by (cluster, job, route) (rate(loki_request_duration_seconds_count[1m]))
      record: cluster_job_route:loki_request_duration_seconds_count:sum_rate
    - expr: histogram_quantile(0.99, sum by (le, cluster, namespace, job, route) (rate(loki_request_duration_seconds_bucket[1m])))
      record: cluster_namespace_job_route:loki_request_duration_seconds:99quantile
    - expr: histogram_quantile(0.50, sum by (le, cluster, namespace, job, route) (rate(loki_request_duration_seconds_bucket[1m])))
      record: cluster_namespace_job_route:loki_request_duration_seconds:50quantile
    - expr: sum by (cluster, namespace, job, route) (rate(loki_request_duration_seconds_sum[1m]))
        / sum by (cluster, namespace, job, route) (rate(loki_request_duration_seconds_count[1m]))
      record: cluster_namespace_job_route:loki_request_duration_seconds:avg
    - expr: sum by (le, cluster, namespace, job, route) (rate(loki_request_duration_seconds_bucket[1m]))
      record: cluster_namespace_job_route:loki_request_duration_seconds_bucket:sum_rate
    - expr: sum by (cluster, namespace, job, route) (rate(loki_request_duration_seconds_sum[1m]))
      record: cluster_namespace_job_route:loki_request_duration_seconds_sum:sum_rate
    - expr: sum by (cluster, namespace, job, route) (rate(loki_request_duration_seconds_count[1m]))
      record: cluster_namespace_job_route:loki_request_duration_seconds_count:sum_rate
---
# Source: larch/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: larch
  namespace: larch
  labels:
    app.kubernetes.io/instance: larch
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: larch
    app.kubernetes.io/version: 0.1.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: larch
      app.kubernetes.io/instance: larch
    matchExpressions: [{ key: app.kubernetes.io/component, operator: Exists }]
  endpoints:
    - port: http-metrics
      authorization: { credentials: { name: "larch-access", key: monitor-key } }
      relabelings:
        - sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_container_name]
          separator: /
          targetLabel: job

# Rendered from helm/larch with values-staging.yaml by `cargo xtask deploy-check --write`.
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
        cluster: staging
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
  name: larch-config-c425e67af8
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
    ingester:
      wal:
        replay_memory_ceiling: 2048MB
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
          bucket_name: larch-staging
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
        cluster: staging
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
        larch/config: 890a211607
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
            memory: 256Mi
          requests:
            cpu: 20m
            memory: 48Mi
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
        larch/config: 890a211607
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
            memory: 256Mi
          requests:
            cpu: 20m
            memory: 48Mi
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
            cpu: 250m
            memory: 512Mi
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
              name: larch-config-c425e67af8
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
  replicas: 2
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
            memory: 1Gi
          requests:
            cpu: 500m
            memory: 512Mi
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
              name: larch-config-c425e67af8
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
  replicas: 2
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
              name: larch-config-c425e67af8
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
  replicas: 2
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
              name: larch-config-c425e67af8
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
            cpu: 250m
            memory: 512Mi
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
              name: larch-config-c425e67af8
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
    larch/bucket: s3://larch-staging
    larch/endpoint: ""
    larch/replicas: "1"
    larch/replication-factor: "3"
    larch/roles.ingester.replicas: "3"
spec:
  replicas: 3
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
        resources: { requests: { storage: 20Gi } }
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
            memory: 4Gi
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
              name: larch-config-c425e67af8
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
        resources: { requests: { storage: 20Gi } }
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
              name: larch-config-c425e67af8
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
  tls: [{ hosts: [logs.staging.example.com], secretName: larch-tls }]
  rules:
    - host: logs.staging.example.com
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

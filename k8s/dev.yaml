# Rendered from helm/larch with values-dev.yaml by `cargo xtask deploy-check --write`.
apiVersion: v1
kind: Namespace
metadata: { name: larch }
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
    - external_labels:
        cluster: dev
      name: larch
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
  name: larch-config-92aa3f2b56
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
    auth_enabled: false
    common:
      path_prefix: /var/larch
      replication_factor: 3
    ingester:
      wal:
        replay_memory_ceiling: 256MB
    limits_config:
      max_global_streams_per_user: 50000
    memberlist:
      cluster_label: larch/larch
      join_members:
      - larch-gossip
    querier:
      engine:
        max_memory: 64MB
      max_concurrent: 2
    runtime_config:
      file: /etc/larch/overrides.yaml
    server:
      grpc_server_max_recv_msg_size: 100MB
      grpc_server_max_send_msg_size: 100MB
      log_level: debug
    shutdown_delay: 5s
    sql:
      max_memory: 256MB
    storage_config:
      object_store:
        s3:
          bucket_name: larch-dev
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
    - external_labels:
        cluster: dev
      name: larch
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
        larch/config: ab694f9e4d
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
        larch/config: ab694f9e4d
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
        - mountPath: /etc/larch-agent
          name: config
          readOnly: true
        - mountPath: /var/lib/larch-agent
          name: state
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
            memory: 256Mi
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
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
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
  replicas: 1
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
            memory: 256Mi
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
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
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
  replicas: 1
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
            memory: 256Mi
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
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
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
  replicas: 1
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
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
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
  replicas: 1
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
        - mountPath: /etc/larch
          name: config
          readOnly: true
        - mountPath: /var/larch
          name: data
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides
      - emptyDir: {}
        name: data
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
    larch/bucket: s3://larch-dev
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
        resources: { requests: { storage: 5Gi } }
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
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides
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
        resources: { requests: { storage: 5Gi } }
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
            memory: 256Mi
          requests:
            cpu: 20m
            memory: 64Mi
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
              name: larch-config-92aa3f2b56
          - configMap:
              name: larch-overrides

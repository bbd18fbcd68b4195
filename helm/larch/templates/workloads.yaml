{{- if include "larch.hasServers" . }}
{{- $name := include "larch.name" . }}
{{- range $role, $values := include "larch.roles" . | fromYaml }}
{{- $component := dict "app.kubernetes.io/component" $role }}
{{- $pod := include "larch.pod" (dict "root" $ "role" $role "values" $values) | fromYaml }}
{{- $added := mergeOverwrite (deepCopy $.Values.pod) (deepCopy ($values.pod | default dict)) }}
{{- with concat ($pod.initContainers | default list) ($added.initContainers | default list) }}
{{- $_ := set $added "initContainers" . }}
{{- end }}
{{- $facts := include "larch.facts" $ | fromYaml }}
---
apiVersion: apps/v1
kind: {{ if $values.disk }}StatefulSet{{ else }}Deployment{{ end }}
metadata: {{- include "larch.metadata" (list $ $role $component (eq $role "ingester" | ternary $facts dict)) | nindent 2 }}
spec:
  {{- if not $values.scale }}
  replicas: {{ $values.replicas }}
  {{- end }}
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "larch.select" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  {{- if $values.disk }}
  serviceName: {{ $name }}-gossip
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.disk.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $.Values.disk.size }} } }
  {{- else }}
  strategy: { rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } }
  {{- end }}
  template:
    metadata:
      {{- with $.Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
      labels:
        {{- merge dict $component $.Values.podLabels (include "larch.labels" $ | fromYaml) | toYaml | nindent 8 }}
        larch/gossip: "true"
        {{- /* The main Service selects this label, so it has pods of either mode while the mode changes. */}}
        {{- if or (eq $.Values.mode "single") (eq $role "distributor") }}
        larch/entry: "true"
        {{- end }}
    spec: {{- mergeOverwrite $pod $added | toYaml | nindent 6 }}
{{- if gt (int (dig "scale" "min" $values.replicas $values)) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "larch.metadata" (list $ $role) | nindent 2 }}
spec:
  maxUnavailable: 1
  {{- /* Otherwise a ring guard that is not ready would block the drain of its own node. Ready pods stay protected. */}}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "larch.select" $ | nindent 6 }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [{{ $role }}{{ if eq $role "ingester" }}, ring-guard{{ end }}] }
{{- end }}
{{- with $values.scale }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{- include "larch.metadata" (list $ $role) | nindent 2 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ $name }}-{{ $role }} }
  minReplicas: {{ .min }}
  maxReplicas: {{ .max }}
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: {{ .cpu | default 70 }} } }
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
      policies: [{ type: Pods, value: 1, periodSeconds: 120 }]
{{- end }}
{{- end }}
{{- end }}

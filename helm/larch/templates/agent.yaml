{{- if include "larch.hasAgent" . }}
{{- $name := printf "%s-agent" (include "larch.name" .) }}
{{- $role := printf "%s-%s" .Release.Namespace $name }}
{{- $select := include "larch.selectAgent" . | fromYaml }}
{{- $config := include "larch.agentConfig" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "larch.metadata" (list . "agent" $select) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "larch.labels" . | nindent 4 }}
rules: [{ apiGroups: [""], resources: [pods], verbs: [get, list, watch] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "larch.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }]
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list . "agent-config" $select) | nindent 2 }}
data:
  config.yaml: | {{- nindent 4 $config }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {{- include "larch.metadata" (list . "agent" $select) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- toYaml $select | nindent 6 }}
  {{- /* Two agents cannot share their state, so the old one stops first. */}}
  updateStrategy: { rollingUpdate: { maxUnavailable: 10% } }
  template:
    metadata:
      annotations: {{- merge (dict "larch/config" (sha256sum $config | trunc 10)) .Values.podAnnotations | toYaml | nindent 8 }}
      labels: {{- merge dict $select .Values.podLabels (include "larch.labels" . | fromYaml) | toYaml | nindent 8 }}
    spec: {{- mergeOverwrite (include "larch.agentPod" (list . "agent") | fromYaml) (deepCopy (.Values.agent.pod | default dict)) | toYaml | nindent 6 }}
{{- if .Values.agent.otlp }}
---
apiVersion: v1
kind: Service
metadata: {{- include "larch.metadata" (list . "agent" $select) | nindent 2 }}
spec:
  selector: {{- toYaml $select | nindent 4 }}
  ports: [{ name: otlp-grpc, port: 4317, appProtocol: grpc }, { name: otlp-http, port: 4318 }]
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "larch.metadata" (list . "agent" $select) | nindent 2 }}
spec:
  podSelector: {{- include "larch.selectCollectors" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 9080 }]
      {{- with .Values.networkPolicy.from }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if .Values.agent.otlp }}
    - ports: [{ port: 4317 }, { port: 4318 }]
    {{- end }}
{{- end }}
{{- if and .Values.monitoring.serviceMonitor (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1") }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "larch.metadata" (list . "agent" .Values.monitoring.labels) | nindent 2 }}
spec:
  selector: {{- include "larch.selectCollectors" . | nindent 4 }}
  podMetricsEndpoints:
    - port: http-metrics
      relabelings: [{ sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: instance }]
{{- end }}
{{- end }}

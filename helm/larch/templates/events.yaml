{{- if include "larch.hasEvents" . }}
{{- $name := printf "%s-events" (include "larch.name" .) }}
{{- $role := printf "%s-%s" .Release.Namespace $name }}
{{- $select := dict "app.kubernetes.io/name" "larch-events" "app.kubernetes.io/instance" .Release.Name }}
{{- $config := include "larch.eventsConfig" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "larch.metadata" (list . "events" $select) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "larch.labels" . | nindent 4 }}
{{- /* Only the status of a pod tells that a container ran out of memory. */}}
rules: [{ apiGroups: [""], resources: [events, pods], verbs: [list, watch] }]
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
metadata: {{- include "larch.metadata" (list . "events-config" $select) | nindent 2 }}
data:
  config.yaml: | {{- nindent 4 $config }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "larch.metadata" (list . "events" $select) | nindent 2 }}
spec:
  {{- /* During a rollout, two pods send the same rows, which Larch merges. */}}
  replicas: 1
  selector:
    matchLabels: {{- toYaml $select | nindent 6 }}
  template:
    metadata:
      annotations: {{- merge (dict "larch/config" (sha256sum $config | trunc 10)) .Values.podAnnotations | toYaml | nindent 8 }}
      labels: {{- merge dict $select .Values.podLabels (include "larch.labels" . | fromYaml) | toYaml | nindent 8 }}
    {{- /* The agents tolerate all taints, which would keep this pod on a dead node. */}}
    {{- $place := pick (.Values.pod | default dict) "nodeSelector" "tolerations" "priorityClassName" }}
    {{- /* It needs the same image, and the same way to the servers. */}}
    {{- $shared := pick (.Values.agent.pod | default dict) "nodeSelector" "imagePullSecrets" "hostAliases" "dnsConfig" "dnsPolicy" }}
    {{- if include "larch.eventsUseNode" . }}{{ $shared = merge $shared (pick (.Values.agent.pod | default dict) "securityContext") }}{{ end }}
    {{- $place = merge (deepCopy $place) (deepCopy $shared) }}
    spec: {{- mergeOverwrite (include "larch.agentPod" (list . "events") | fromYaml) $place | toYaml | nindent 6 }}
{{- end }}

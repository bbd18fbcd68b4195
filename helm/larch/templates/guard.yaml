{{- /*
A pod that is ready only while all ingesters of the ring are active. It shares their disruption budget, and so uses it up.
Their own readiness cannot do that: a pod on a new disk is ready while the ingester of its old disk is missing.
*/}}
{{- if and (include "larch.hasServers" .) (gt (include "larch.ingesters" . | int) 1) }}
{{- $component := dict "app.kubernetes.io/component" "ring-guard" }}
{{- $address := printf "%s://%s-ingester:3100" (include "larch.toolScheme" .) (include "larch.name" .) }}
{{- $probe := dict "exec" (dict "command" (list "larchctl" "ring" "status" "--addr" $address)) "periodSeconds" 5 "timeoutSeconds" 15 "failureThreshold" 1 }}
{{- $container := dict "name" "ring-guard" "command" (list "larchctl" "ring" "watch" "--addr" $address) "readinessProbe" $probe }}
{{- /* The Secret has the weaker key only if Prometheus needs it too. */}}
{{- $key := include "larch.toolKey" (list . (.Values.monitoring.serviceMonitor | ternary "monitor-key" "admin-key")) | fromYaml }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "larch.metadata" (list . "ring-guard" $component) | nindent 2 }}
spec:
  replicas: 1
  {{- /* A second guard would add one to the budget. */}}
  strategy: { type: Recreate }
  selector:
    matchLabels: {{- merge (include "larch.select" . | fromYaml) $component | toYaml | nindent 6 }}
  template:
    metadata:
      labels: {{- merge dict $component .Values.podLabels (include "larch.labels" . | fromYaml) | toYaml | nindent 8 }}
    spec: {{- include "larch.toolPod" (list . (merge $container $key.container) (merge (dict "terminationGracePeriodSeconds" 1) $key.pod)) | nindent 6 }}
{{- end }}

{{- $labels := .Values.monitoring.labels }}
{{- $hasOperator := .Capabilities.APIVersions.Has "monitoring.coreos.com/v1" }}
{{- if and .Values.monitoring.serviceMonitor $hasOperator (include "larch.hasServers" .) }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "larch.metadata" (list . "" $labels) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "larch.select" . | nindent 6 }}
    matchExpressions: [{ key: app.kubernetes.io/component, operator: Exists }]
  endpoints:
    - port: http-metrics
      {{- if eq (include "larch.scheme" .) "https" }}
      {{- /* Prometheus calls the addresses of pods, which the certificate does not name. */}}
      scheme: https
      tlsConfig: { insecureSkipVerify: true }
      {{- end }}
      {{- with include "larch.accessSecret" . }}
      authorization: { credentials: { name: {{ quote . }}, key: monitor-key } }
      {{- end }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_container_name]
          separator: /
          targetLabel: job
{{- end }}
{{- if and .Values.monitoring.rules $hasOperator }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "larch.metadata" (list . "" $labels) | nindent 2 }}
spec: {{- .Files.Get "dashboards/rules/larch.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboards }}
{{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list $ (base $path | trimSuffix ".json") (merge (dict "grafana_dashboard" "1") $labels)) | nindent 2 }}
data:
  {{ base $path }}: {{ $.Files.Get $path | fromJson | toJson | toJson }}
{{- end }}
{{- end }}

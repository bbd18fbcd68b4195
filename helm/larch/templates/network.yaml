{{- if include "larch.hasServers" . }}
{{- $name := include "larch.name" . }}
{{- $paths := list "/loki" "/otlp" "/api/prom" "/prometheus" "/ui" "/api/events" "/ingest" "/elasticsearch" }}
{{- $pages := list "/" "/health" }}
{{- if include "larch.hasAccess" . }}
{{- $paths = concat $paths (list "/larch" "/login" "/logout") }}
{{- else }}
{{- /* A proxy sets the tenant, so its clients must not reach the routes that cover all tenants. */}}
{{- range list "context" "fields" "lines" "login" "rows" "sql" "tenant" "usage" "usage/queries" "whoami" }}
{{- $pages = append $pages (print "/larch/api/v1/" .) }}
{{- end }}
{{- end }}
{{- $http := dict "name" "http-metrics" "port" 3100 }}
{{- if eq (include "larch.scheme" .) "https" }}
{{- $_ := set $http "appProtocol" "https" }}
{{- end }}
{{- $ports := list $http (dict "name" "grpc" "port" 9095) }}
{{- $inputs := list }}
{{- range $input := list "otlp" "seq" "elasticsearch" }}
{{- with include "larch.setting" (list $ (printf "server.%s_listen_port" $input)) | int }}
{{- $inputs = append $inputs (dict "name" $input "port" .) }}
{{- end }}
{{- end }}
{{- /* Only the Services of roles have the label component, so that no pod is scraped twice. */}}
{{- range $role, $_ := include "larch.roles" . | fromYaml }}
---
apiVersion: v1
kind: Service
metadata: {{- include "larch.metadata" (list $ $role (dict "app.kubernetes.io/component" $role)) | nindent 2 }}
spec:
  selector:
    {{- include "larch.select" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports: {{- toYaml $ports | nindent 4 }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "larch.metadata" (list . "" dict .Values.service.annotations) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "larch.select" . | nindent 4 }}
    larch/entry: "true"
  {{- /* The port for calls between the processes stays inside the cluster. */}}
  ports: {{- eq .Values.service.type "ClusterIP" | ternary (concat $ports $inputs) (prepend $inputs $http) | toYaml | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "larch.metadata" (list . "gossip") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "larch.select" . | nindent 4 }}
    larch/gossip: "true"
  ports: [{ name: gossip, port: 7946, protocol: UDP }]
{{- with .Values.ingress }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{- include "larch.metadata" (list $ "" dict .annotations) | nindent 2 }}
spec:
  {{- with .className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .tlsSecret }}
  tls: [{ hosts: [{{ $.Values.ingress.host }}], secretName: {{ . }} }]
  {{- end }}
  rules:
    - host: {{ .host }}
      http:
        paths:
          {{- range concat $paths $pages }}
          - path: {{ . }}
            pathType: {{ has . $pages | ternary "Exact" "Prefix" }}
            backend: { service: { name: {{ $name }}, port: { name: http-metrics } } }
          {{- end }}
{{- end }}
{{- end }}
{{- with .Values.httpRoute }}
{{- if .enabled }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{- include "larch.metadata" (list $ "" dict .annotations) | nindent 2 }}
spec:
  parentRefs: {{- toYaml .parentRefs | nindent 4 }}
  {{- with .hostnames }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    - backendRefs: [{ name: {{ $name }}, port: 3100 }]
      matches:
        {{- range concat $paths $pages }}
        - path: { type: {{ has . $pages | ternary "Exact" "PathPrefix" }}, value: {{ . }} }
        {{- end }}
{{- end }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "larch.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "larch.select" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 3100 }{{ range $inputs }}, { port: {{ .port }} }{{ end }}]
      {{- with .Values.networkPolicy.from }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if include "larch.hasAgent" . }}
    - ports: [{ port: 3100 }]
      from:
        - podSelector: {{- include "larch.selectCollectors" . | nindent 12 }}
    {{- end }}
    - ports: [{ port: 3100 }, { port: 9095 }, { port: 7946, protocol: UDP }]
      from:
        - podSelector:
            matchLabels: {{- include "larch.select" . | nindent 14 }}
{{- end }}
{{- end }}

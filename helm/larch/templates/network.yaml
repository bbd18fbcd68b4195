{{- $name := include "larch.name" . }}
{{- $paths := list "/loki" "/otlp" "/api/prom" "/prometheus" }}
{{- $pages := list }}
{{- /* Keys, and the login, which ends at the home page. */}}
{{- if include "larch.hasAccess" . }}
{{- $paths = concat $paths (list "/larch" "/login" "/logout") }}
{{- $pages = list "/" }}
{{- end }}
{{- $http := dict "name" "http-metrics" "port" 3100 }}
{{- if eq (include "larch.scheme" .) "https" }}
{{- $_ := set $http "appProtocol" "https" }}
{{- end }}
{{- $ports := list $http (dict "name" "grpc" "port" 9095) }}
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
  ports: {{- eq .Values.service.type "ClusterIP" | ternary $ports (list $http) | toYaml | nindent 4 }}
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
    - ports: [{ port: 3100 }]
      {{- with .Values.networkPolicy.from }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{ port: 3100 }, { port: 9095 }, { port: 7946, protocol: UDP }]
      from:
        - podSelector:
            matchLabels: {{- include "larch.select" . | nindent 14 }}
{{- end }}

{{- if include "larch.hasServers" . }}
{{- $name := include "larch.name" . }}
{{- $configs := dict (include "larch.configSuffix" .) (include "larch.config" .) }}
{{- /* Helm would delete earlier settings while old pods still need them. They stay until a later upgrade. */}}
{{- $pods := include "larch.existing" (list . "v1" "Pod") }}
{{- range (include "larch.existing" (list . "v1" "ConfigMap") | fromJson).items }}
{{- if and (hasPrefix (printf "%s-config-" $name) .metadata.name) (contains (quote .metadata.name) $pods) }}
{{- $_ := set $configs (trimPrefix (printf "%s-" $name) .metadata.name) (get .data "config.yaml" | trim) }}
{{- end }}
{{- end }}
{{- range $suffix, $config := $configs }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list $ $suffix dict (dict "argocd.argoproj.io/sync-options" "PruneLast=true")) | nindent 2 }}
data:
  config.yaml: | {{- nindent 4 $config }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list . "overrides") | nindent 2 }}
data:
  overrides.yaml: | {{- include "larch.overrides" . | nindent 4 }}
{{- range $tenant, $sources := .Values.rules }}
{{- with $sources.files }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list $ (include "larch.rulesSuffix" $tenant) dict (dict "larch/tenant" $tenant)) | nindent 2 }}
data:
  {{- range $file, $content := . }}
  {{ quote $file }}: | {{- toYaml $content | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}

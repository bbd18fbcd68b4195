{{- if include "larch.hasServers" . }}
{{- $address := printf "%s://%s:3100" (include "larch.toolScheme" .) (include "larch.name" .) }}
{{- /* No API lists the tenants, so the test reads old lines of those that the values name. */}}
{{- $tenants := list }}
{{- if or .Values.tenants (include "larch.hasAccess" .) }}
{{- /* Access control turns tenants on, and earlier lines stay with their tenant. */}}
{{- $former := .Values.tenants | ternary list (list (.Values.config.no_auth_tenant | default "fake" | toString)) }}
{{- $tenants = concat $former (keys .Values.overrides .Values.rules) | uniq | sortAlpha }}
{{- end }}
{{- $key := include "larch.toolKey" (list . "admin-key") | fromYaml }}
{{- $command := concat (list "larchctl" "check" "--addr" $address "--tenant" "helm-test" "--sql" "--old") $tenants }}
{{- /* The pod stays, so that `helm test --logs` can show how many days had lines. */}}
{{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" "helm.sh/hook-output-log-policy" "hook-failed" }}
apiVersion: v1
kind: Pod
metadata: {{- include "larch.metadata" (list . "test" .Values.podLabels $annotations) | nindent 2 }}
spec: {{- include "larch.toolPod" (list . (merge (dict "name" "check" "command" $command) $key.container) (merge (dict "restartPolicy" "Never") $key.pod)) | nindent 2 }}
{{- end }}

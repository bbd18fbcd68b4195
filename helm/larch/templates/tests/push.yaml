{{- $address := printf "%s://%s:3100" (include "larch.toolScheme" .) (include "larch.name" .) }}
{{- /* No API lists the tenants, so the test reads old lines of those that the values name. */}}
{{- $tenants := .Values.tenants | ternary (keys .Values.overrides .Values.rules | uniq | sortAlpha) list }}
{{- $command := concat (list "larchctl" "check" "--addr" $address "--tenant" "helm-test" "--old") $tenants }}
{{- /* The pod stays, so that `helm test --logs` can show how many days had lines. */}}
{{- $annotations := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" "helm.sh/hook-output-log-policy" "hook-failed" }}
apiVersion: v1
kind: Pod
metadata: {{- include "larch.metadata" (list . "test" .Values.podLabels $annotations) | nindent 2 }}
spec: {{- include "larch.toolPod" (list . (dict "name" "check" "command" $command) (dict "restartPolicy" "Never")) | nindent 2 }}

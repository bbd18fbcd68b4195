{{- /* Jobs that run before any pod is touched. Their weights are above 0, so that hooks in extraObjects come first. */}}
{{- $name := include "larch.name" . }}
{{- $policies := dict "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}

{{- /* The new binary verifies the new settings and overrides. */}}
{{- $surroundings := include "larch.surroundings" . | fromYaml }}
{{- $verify := pick $surroundings "env" "envFrom" "volumeMounts" | merge (dict "name" "verify" "args" (list "-config.file=/etc/larch/config.yaml" "-verify-config")) }}
{{- $volumes := concat (list (dict "name" "config" "configMap" (dict "name" (printf "%s-verify" $name))) (dict "name" "data" "emptyDir" dict)) ($surroundings.volumes | default list) }}
{{- $jobs := list (dict "container" $verify "volumes" $volumes "hook" "pre-install,pre-upgrade" "weight" "2") }}
{{- if .Values.skipVerifyJob }}
{{- $jobs = list }}
{{- end }}

{{- /* Ingesters that the new size removes are told to leave. The running pods may still have the other scheme. */}}
{{- $addresses := list (printf "http://%s-ingester:3100" $name) (printf "https+insecure://%s-ingester:3100" $name) }}
{{- $command := concat (list "larchctl" "prepare-scale" (printf "%s-ingester" $name) (include "larch.ingesters" .)) $addresses (list "--allow-down") }}
{{- $jobs = append $jobs (dict "container" (dict "name" "scale" "command" $command) "volumes" list "hook" "pre-upgrade,pre-rollback" "weight" "3") }}
{{- if not .Values.skipVerifyJob }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list . "verify" dict (merge (dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "1") $policies)) | nindent 2 }}
data:
  config.yaml: | {{- include "larch.config" . | nindent 4 }}
  overrides.yaml: | {{- include "larch.overrides" . | nindent 4 }}
{{- end }}
{{- range $jobs }}
{{- $annotations := merge (dict "helm.sh/hook" .hook "helm.sh/hook-weight" .weight "helm.sh/hook-output-log-policy" "hook-failed") $policies }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "larch.metadata" (list $ .container.name dict $annotations) | nindent 2 }}
spec:
  backoffLimit: 0
  {{- /* Less than Helm's timeout of five minutes. The pod does not start while a Secret is missing. */}}
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- merge dict $.Values.podLabels (include "larch.labels" $ | fromYaml) | toYaml | nindent 8 }}
    spec: {{- include "larch.toolPod" (list $ .container (dict "restartPolicy" "Never" "volumes" .volumes)) | nindent 6 }}
{{- end }}

{{- if include "larch.hasServers" . }}
{{- /* Jobs that run before any pod is touched. Their weights are above 0, so that hooks in extraObjects come first. */}}
{{- $name := include "larch.name" . }}
{{- $policies := dict "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}

{{- /* The new binary verifies the new settings, overrides and rules. It reads copies, because Helm changes objects later. */}}
{{- $surroundings := include "larch.surroundings" . | fromYaml }}
{{- $verify := pick $surroundings "env" "envFrom" "volumeMounts" | merge (dict "name" "verify" "args" (list "-config.file=/etc/larch/config.yaml" "-verify-config")) }}
{{- $volumes := concat (list (dict "name" "config" "configMap" (dict "name" (printf "%s-verify" $name))) (dict "name" "data" "emptyDir" dict)) ($surroundings.volumes | default list) }}
{{- $copies := dict "verify" (dict "config.yaml" (include "larch.config" .) "overrides.yaml" (include "larch.overrides" .)) }}
{{- range $tenant, $rules := .Values.rules }}
{{- $suffix := include "larch.rulesSuffix" $tenant }}
{{- $files := dict }}
{{- range $file, $content := $rules.files }}{{ $_ := set $files $file (toYaml $content) }}{{ end }}
{{- $_ := set $copies (print "verify-" $suffix) $files }}
{{- $sources := list (dict "configMap" (dict "name" (printf "%s-verify-%s" $name $suffix))) }}
{{- /* An entry of extraObjects still has its old files, and a mistake in them must not block its correction. */}}
{{- range $rules.configMaps }}
{{- if not (include "larch.isExtra" (list $ "ConfigMap" .)) }}{{ $sources = append $sources (dict "configMap" (dict "name" . "optional" true)) }}{{ end }}
{{- end }}
{{- $volumes = append $volumes (dict "name" $suffix "projected" (dict "sources" $sources)) }}
{{- $_ := set $verify "volumeMounts" (append $verify.volumeMounts (dict "name" $suffix "mountPath" (print "/etc/larch-rules/" $tenant) "readOnly" true)) }}
{{- end }}
{{- /* The Job stays until the next upgrade, because its log has the warnings. */}}
{{- $jobs := list (dict "container" $verify "volumes" $volumes "hook" "pre-install,pre-upgrade" "weight" "2" "stays" true) }}
{{- if .Values.skipVerifyJob }}
{{- $jobs = list }}
{{- $copies = dict }}
{{- end }}

{{- /* Ingesters that the new size removes are told to leave. The running pods may still have the other scheme. */}}
{{- $schemes := list "http" "https+insecure" }}
{{- /* A key must not travel as plain text while TLS answers. */}}
{{- if and (include "larch.accessSecret" .) (eq (include "larch.scheme" .) "https") }}{{ $schemes = reverse $schemes }}{{ end }}
{{- $addresses := list "--addr" (printf "%s://%s-ingester:3100" (first $schemes) $name) "--fallback-addr" (printf "%s://%s-ingester:3100" (last $schemes) $name) }}
{{- $command := concat (list "larchctl" "prepare-scale" (printf "%s-ingester" $name) (include "larch.ingesters" .)) $addresses (list "--allow-down") }}
{{- $key := include "larch.toolKey" (list . "admin-key") | fromYaml }}
{{- $scale := merge (dict "name" "scale" "command" $command) $key.container }}
{{- $jobs = append $jobs (dict "container" $scale "volumes" ($key.pod.volumes | default list) "hook" "pre-upgrade,pre-rollback" "weight" "3") }}
{{- range $suffix, $files := $copies }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "larch.metadata" (list $ $suffix dict (merge (dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "1") $policies)) | nindent 2 }}
data: {{- toYaml $files | nindent 2 }}
{{- end }}
{{- range $jobs }}
{{- $annotations := merge (dict "helm.sh/hook" .hook "helm.sh/hook-weight" .weight "helm.sh/hook-output-log-policy" "hook-failed") $policies }}
{{- if .stays }}{{ $_ := set $annotations "helm.sh/hook-delete-policy" "before-hook-creation" }}{{ end }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "larch.metadata" (list $ .container.name dict $annotations) | nindent 2 }}
spec:
  backoffLimit: 0
  {{- /* Less than Helm's timeout of five minutes. The pod does not start while its image or a Secret is missing. */}}
  activeDeadlineSeconds: 240
  {{- if not .stays }}
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template:
    metadata:
      labels: {{- merge dict $.Values.podLabels (include "larch.labels" $ | fromYaml) | toYaml | nindent 8 }}
    spec: {{- include "larch.toolPod" (list $ .container (dict "restartPolicy" "Never" "volumes" .volumes)) | nindent 6 }}
{{- end }}
{{- end }}

{{- define "larch.name" -}}
{{- $name := contains "larch" .Release.Name | ternary .Release.Name (printf "%s-larch" .Release.Name) -}}
{{ .Values.fullnameOverride | default $name | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "larch.account" -}}
{{ .Values.serviceAccount.name | default (include "larch.name" .) }}
{{- end }}

{{- define "larch.select" -}}
app.kubernetes.io/name: larch
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "larch.labels" -}}
{{- $labels := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service -}}
{{ merge (include "larch.select" . | fromYaml) .Values.commonLabels $labels | toYaml }}
{{- end }}

{{/* Metadata of an object. Takes a list: the root, the end of the name, and optionally labels and annotations. */}}
{{- define "larch.metadata" -}}
{{- $root := first . -}}{{- $arguments := concat . (list dict dict) -}}
name: {{ list (include "larch.name" $root) (index . 1) | compact | join "-" }}
namespace: {{ $root.Release.Namespace }}
labels: {{- merge dict (index $arguments 2) (include "larch.labels" $root | fromYaml) | toYaml | nindent 2 }}
{{- with index $arguments 3 }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Objects that this release has now, in `items`; none for `helm template`. Takes a list: the root, an API version and a kind. */}}
{{- define "larch.existing" -}}
{{- $root := first . -}}{{- $items := list -}}
{{- range (lookup (index . 1) (index . 2) $root.Release.Namespace "").items -}}
{{- $labels := .metadata.labels | default dict -}}
{{- if and (eq (get $labels "app.kubernetes.io/name") "larch") (eq (get $labels "app.kubernetes.io/instance") $root.Release.Name) -}}
{{- $items = append $items . -}}
{{- end -}}
{{- end -}}
{{ dict "items" $items | toJson }}
{{- end }}

{{- define "larch.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ with .digest }}@{{ . }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}

{{/* The workloads: role to its values. Both modes have the same StatefulSet of ingesters, so a new mode keeps its disks. */}}
{{- define "larch.roles" -}}
{{- if eq .Values.mode "single" -}}
{{ dict "ingester" (dict "replicas" .Values.replicas "disk" true "resources" .Values.resources) | toYaml }}
{{- else -}}
{{ .Values.roles | toYaml }}
{{- end -}}
{{- end }}

{{- define "larch.ingesters" -}}
{{ include "larch.roles" . | fromYaml | dig "ingester" "replicas" 0 | int }}
{{- end }}

{{/* "true" if one process is the whole installation. */}}
{{- define "larch.isAlone" -}}
{{- if and (eq .Values.mode "single") (eq (int .Values.replicas) 1) }}true{{ end -}}
{{- end }}

{{- define "larch.factor" -}}
{{ if include "larch.isAlone" . }}1{{ else }}{{ int .Values.replicationFactor }}{{ end }}
{{- end }}

{{/* The name of the bucket, "config" for a store in .Values.config, or empty. With a store, even one pod gossips. */}}
{{- define "larch.store" -}}
{{- $stores := merge dict
  (dig "common" "storage" dict .Values.config)
  (dig "common" "storage" "object_store" dict .Values.config)
  (dig "storage_config" dict .Values.config)
  (dig "storage_config" "object_store" dict .Values.config)
-}}
{{- if .Values.storage.s3.bucket }}{{ .Values.storage.s3.bucket }}
{{- else if pick $stores "s3" "aws" "gcs" "azure" "named_stores" }}config
{{- end -}}
{{- end }}

{{/* All buckets that the settings name, as TYPE://BUCKET/PREFIX, or empty. A bucket may get another endpoint, so that is left out. */}}
{{- define "larch.location" -}}
{{- if include "larch.store" . -}}
{{- $config := include "larch.config" . | fromYaml -}}
{{- $storage := $config.storage_config | default dict -}}
{{- $common := $config.common.storage | default dict -}}
{{- $found := list -}}
{{- range $block := list $storage $storage.object_store $common $common.object_store | compact -}}
{{- range $key, $type := dict "s3" "s3" "aws" "s3" "gcs" "gcs" "azure" "azure" -}}
{{- $named := get ($block.named_stores | default dict) $key | default dict -}}
{{- range append (values $named) (get $block $key) | compact -}}
{{- /* The older form may have the bucket at the end of a URL, behind credentials. */}}
{{- $inUrl := regexReplaceAll "^.*/" (regexReplaceAll "^.*@" (.s3 | default "" | toString) "") "" -}}
{{- $bucket := list .account_name (coalesce .bucket_name .bucketnames .container_name $inUrl) | compact | join "/" -}}
{{- $path := list $bucket $storage.object_prefix $block.storage_prefix | compact | join "/" | clean -}}
{{- if $bucket }}{{ $found = append $found (printf "%s://%s" $type $path) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{ $found | uniq | sortAlpha | join ", " | default "a bucket in env" }}
{{- end -}}
{{- end }}

{{/* "https" or "http". */}}
{{- define "larch.scheme" -}}
{{- $tls := dig "server" "http_tls_config" dict .Values.config -}}
{{ if or .Values.tls.secret $tls.cert_file $tls.cert }}https{{ else }}http{{ end }}
{{- end }}

{{/* The scheme for larchctl. Like the kubelet's probes, it sends nothing secret and does not know the certificate's names. */}}
{{- define "larch.toolScheme" -}}
{{ include "larch.scheme" . | replace "https" "https+insecure" }}
{{- end }}

{{/* Source of a pod's zone: its "label" since Kubernetes 1.35, else its "node". Empty if unused or set by the values. */}}
{{- define "larch.zoneSource" -}}
{{- $ring := dig "common" "ring" dict .Values.config -}}
{{- $isSet := or $ring.instance_availability_zone (contains "AVAILABILITY_ZONE" (toJson .Values.env)) -}}
{{- if and $ring.zone_awareness_enabled (not $isSet) -}}
{{ semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version | ternary "label" "node" }}
{{- end -}}
{{- end }}

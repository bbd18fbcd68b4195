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

{{/* "true" if extraObjects has an object. Takes a list: the root, a kind and a name. */}}
{{- define "larch.isExtra" -}}
{{- range (first .).Values.extraObjects -}}
{{- if and (eq .kind (index $ 1)) (eq .metadata.name (index $ 2)) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* "true" if an object that the chart does not render is known to be missing after this upgrade. Takes the same list. */}}
{{- define "larch.isMissing" -}}
{{- $root := first . -}}
{{- /* A parent chart may create it. Even an empty list has fields, except for `helm template`. */}}
{{- if and $root.Chart.IsRoot (not (include "larch.isExtra" .)) (lookup "v1" "ConfigMap" $root.Release.Namespace "") -}}
{{- $object := lookup "v1" (index . 1) $root.Release.Namespace (index . 2) -}}
{{- $annotations := dig "metadata" "annotations" dict $object -}}
{{- /* Helm deletes the objects that a release no longer renders. */}}
{{- $isOwn := eq (get $annotations "meta.helm.sh/release-name") $root.Release.Name -}}
{{- if or (not $object) (and $isOwn (ne (get $annotations "helm.sh/resource-policy") "keep")) }}true{{ end -}}
{{- end -}}
{{- end }}

{{/* A setting in env or config as text; "?" for a valueFrom, and empty if unset. Takes a list: the root and a key such as a.b. */}}
{{- define "larch.setting" -}}
{{- $value := (first .).Values.config -}}
{{- range splitList "." (last .) }}{{ $value = get (kindIs "map" $value | ternary $value dict) . }}{{ end -}}
{{- range (first .).Values.env -}}
{{- if eq .name (printf "LARCH__%s" (last $ | upper | replace "." "__")) }}{{ $value = .value | default "?" }}{{ end -}}
{{- end -}}
{{- if not (has (toString $value) (list "<nil>" "[]" "map[]")) }}{{ $value }}{{ end -}}
{{- end }}

{{/* Bytes of a quantity. Kubernetes rewrites them: 2048Mi to 2Gi, 1000G to 1T, and 1.1Gi to 1181116006400m. */}}
{{- define "larch.bytes" -}}
{{- $unit := regexFind "[A-Za-z]*$" . -}}
{{- $bytes := trimSuffix $unit . | float64 -}}
{{- if eq $unit "m" }}{{ $bytes = divf $bytes 1000 }}{{ end -}}
{{- range until (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (trimSuffix "i" $unit) | int) -}}
{{- $bytes = mulf $bytes (hasSuffix "i" $unit | ternary 1024 1000) -}}
{{- end -}}
{{ ceil $bytes | int64 }}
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

{{/* All `buckets` that the settings name, as TYPE://BUCKET/PREFIX, and their `endpoints`, as HOST:PORT. Empty without a bucket. */}}
{{- define "larch.location" -}}
{{- if include "larch.store" . -}}
{{- $config := include "larch.config" . | fromYaml -}}
{{- $storage := $config.storage_config | default dict -}}
{{- $common := $config.common.storage | default dict -}}
{{- $found := list -}}{{- $endpoints := list -}}
{{- range $block := list $storage $storage.object_store $common $common.object_store | compact -}}
{{- range $key, $type := dict "s3" "s3" "aws" "s3" "gcs" "gcs" "azure" "azure" -}}
{{- $named := get ($block.named_stores | default dict) $key | default dict -}}
{{- range append (values $named) (get $block $key) | compact -}}
{{- /* The older form may have the bucket at the end of a URL, behind credentials. */}}
{{- $url := regexReplaceAll "^.*@" (.s3 | default "" | toString) "" -}}
{{- $inUrl := regexReplaceAll "^.*/" $url "" -}}
{{- $endpoint := coalesce .endpoint .endpoint_suffix $url | default "" | toString -}}
{{- $endpoints = append $endpoints (regexReplaceAll "^(.*@|[a-z0-9]+://)?([^/]*).*$" $endpoint "${2}") -}}
{{- $bucket := list .account_name (coalesce .bucket_name .bucketnames .container_name $inUrl) | compact | join "/" -}}
{{- $path := list $bucket $storage.object_prefix $block.storage_prefix | compact | join "/" | clean -}}
{{- if $bucket }}{{ $found = append $found (printf "%s://%s" $type $path) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
buckets: {{ $found | uniq | sortAlpha | join ", " | default "a bucket in env" | quote }}
endpoints: {{ $endpoints | compact | uniq | sortAlpha | join ", " | quote }}
{{- end -}}
{{- end }}

{{/* Annotations of the ingesters' StatefulSet. check.yaml compares them with later values. */}}
{{- define "larch.facts" -}}
{{- $location := include "larch.location" . | fromYaml -}}
larch/bucket: {{ get $location "buckets" | quote }}
larch/endpoint: {{ get $location "endpoints" | quote }}
larch/replication-factor: {{ include "larch.factor" . | quote }}
larch/replicas: {{ int .Values.replicas | quote }}
larch/roles.ingester.replicas: {{ .Values.roles | default dict | dig "ingester" "replicas" 3 | int | quote }}
{{- end }}

{{/* "https" or "http". */}}
{{- define "larch.scheme" -}}
{{- $tls := dig "server" "http_tls_config" dict .Values.config -}}
{{ if or .Values.tls.secret $tls.cert_file $tls.cert }}https{{ else }}http{{ end }}
{{- end }}

{{/* The scheme for larchctl. Like the kubelet's probes, it does not know the certificate's names or its authority. */}}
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

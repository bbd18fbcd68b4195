{{/* Settings that the chart chooses; .Values.config wins. */}}
{{- define "larch.config" -}}
{{- $chosen := dict
  "auth_enabled" .Values.tenants
  "shutdown_delay" "5s"
  "common" (dict "path_prefix" "/var/larch" "replication_factor" (include "larch.factor" . | int))
  "runtime_config" (dict "file" "/etc/larch/overrides.yaml")
-}}
{{- with include "larch.roles" . | fromYaml | dig "ingester" "resources" "limits" "memory" "" | include "larch.halfMemory" -}}
{{- $_ := set $chosen "ingester" (dict "wal" (dict "replay_memory_ceiling" .)) -}}
{{- end -}}
{{- if include "larch.store" . -}}
{{- $_ := set $chosen "memberlist" (dict "cluster_label" (printf "%s/%s" .Release.Namespace .Release.Name)) -}}
{{- /* Without seeds, a single pod waits for nobody. Further pods find it all the same. */}}
{{- if not (include "larch.isAlone" .) -}}
{{- $_ := set $chosen.memberlist "join_members" (list (printf "%s-gossip" (include "larch.name" .))) -}}
{{- end -}}
{{- /* A push can be larger than the default limit of gRPC, 4 MB. */}}
{{- $_ := set $chosen "server" (dict "grpc_server_max_recv_msg_size" "100MB" "grpc_server_max_send_msg_size" "100MB") -}}
{{- end -}}
{{- if include "larch.hasAccess" . -}}
{{- $_ := set $chosen "access" (include "larch.accessConfig" . | fromYaml) -}}
{{- end -}}
{{- /* Pods from before access.secret, or from after it, know only the secret in the bucket. */}}
{{- if include "larch.setsClusterSecret" . -}}
{{- $_ := set $chosen.memberlist "previous_cluster_secret" "bucket" -}}
{{- end -}}
{{- if .Values.tls.secret -}}
{{- $tls := dict "cert_file" "/etc/larch-tls/tls.crt" "key_file" "/etc/larch-tls/tls.key" -}}
{{- $_ := merge $chosen (dict "server" (dict "http_tls_config" $tls)) -}}
{{- if .Values.tls.optional }}{{ $_ := set $chosen.server "http_tls_optional" true }}{{ end -}}
{{- end -}}
{{- with .Values.retention -}}
{{- $_ := merge $chosen (dict "compactor" (dict "retention_enabled" true) "limits_config" (dict "retention_period" .)) -}}
{{- end -}}
{{- if .Values.rules -}}
{{- $_ := set $chosen "ruler" (dict "storage" (dict "type" "local" "local" (dict "directory" "/etc/larch-rules"))) -}}
{{- end -}}
{{- if eq (include "larch.zoneSource" .) "node" -}}
{{- $_ := set $chosen.common "ring" (dict "instance_availability_zone" "ZONE_OF_NODE") -}}
{{- end -}}
{{- with .Values.storage.s3 -}}
{{- if .bucket -}}
{{- $s3 := dict "bucket_name" .bucket -}}
{{- with .region }}{{ $_ := set $s3 "region" . }}{{ end -}}
{{- with .endpoint }}{{ $_ := set $s3 "endpoint" . }}{{ end -}}
{{- with .kmsKeyId }}{{ $_ := set $s3 "sse" (dict "type" "SSE-KMS" "kms_key_id" .) }}{{ end -}}
{{- $_ := set $chosen "storage_config" (dict "object_store" (dict "s3" $s3)) -}}
{{- end -}}
{{- end -}}
{{ mergeOverwrite $chosen (deepCopy .Values.config) | toYaml }}
{{- end }}

{{- define "larch.overrides" -}}
{{ dict "overrides" .Values.overrides | toYaml }}
{{- end }}

{{/* End of the name of the ConfigMap with the settings. New settings get a new name, so that old pods keep the old ones. */}}
{{- define "larch.configSuffix" -}}
config-{{ include "larch.config" . | sha256sum | trunc 10 }}
{{- end }}

{{/* End of the name of the ConfigMap with a tenant's rule files. Names of objects allow fewer characters than tenants. */}}
{{- define "larch.rulesSuffix" -}}
rules-{{ sha256sum . | trunc 10 }}
{{- end }}

{{/* Half of a memory limit such as 4Gi, in MB; empty without a limit. */}}
{{- define "larch.halfMemory" -}}
{{- $units := dict "Mi" 1.0 "Gi" 1024.0 "M" 0.9537 "G" 953.7 -}}
{{- with get $units (regexFind "[A-Za-z]+$" (toString .)) -}}
{{ mulf (regexFind "^[0-9.]+" (toString $) | float64) . 0.5 | floor | int }}MB
{{- end -}}
{{- end }}

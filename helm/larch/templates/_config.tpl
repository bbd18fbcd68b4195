{{/* Settings that the chart chooses; .Values.config wins. */}}
{{- define "larch.config" -}}
{{- $chosen := dict
  "auth_enabled" .Values.tenants
  "shutdown_delay" "5s"
  "common" (dict "path_prefix" "/var/larch" "replication_factor" (include "larch.factor" . | int))
  "runtime_config" (dict "file" "/etc/larch/overrides.yaml")
-}}
{{- /* Each container has up to two streams. This fits 6,000 pods with two containers, all replaced within half an hour. */}}
{{- $_ := set $chosen "limits_config" (dict "max_global_streams_per_user" 50000) -}}
{{- with include "larch.memoryLimit" (list . "ingester") -}}
{{- $_ := set $chosen "ingester" (dict "wal" (dict "replay_memory_ceiling" (printf "%dMB" (div . 2)))) -}}
{{- end -}}
{{- with include "larch.sqlConfig" . | fromYaml }}{{ $_ := set $chosen "sql" . }}{{ end -}}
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

{{/* Statements run in the container of a query-frontend, and Larch must stop them before the kernel kills that container. */}}
{{- define "larch.sqlConfig" -}}
{{- $isSingle := eq .Values.mode "single" -}}
{{- $limit := include "larch.memoryLimit" (list . ($isSingle | ternary "ingester" "query-frontend")) -}}
{{- if and $limit (not (include "larch.setting" (list . "sql.max_memory"))) -}}
{{- /* A single process needs half for its rows, and most of the rest for its querier and caches. Larch refuses less than 48MB. */}}
{{- $megabytes := div $limit ($isSingle | ternary 8 2) | max 48 -}}
max_memory: {{ $megabytes }}MB
{{- /* Larch's default for one statement. */}}
{{- if lt $megabytes 256 }}
max_statement_memory: {{ $megabytes }}MB
{{- end -}}
{{- end -}}
{{- end }}

{{/* The memory limit of a role in MB; empty without one. Takes a list: the root and the role. */}}
{{- define "larch.memoryLimit" -}}
{{- $role := get (include "larch.roles" (first .) | fromYaml) (last .) | default dict -}}
{{- with (($role.resources).limits).memory }}{{ div (include "larch.bytes" (toString .)) 1048576 }}{{ end -}}
{{- end }}

{{- if include "larch.hasServers" . }}
{{- /* Refuses values that cannot work, or that would strand lines. Renders nothing. */}}
{{- $name := include "larch.name" . }}
{{- $roles := include "larch.roles" . | fromYaml }}
{{- $config := include "larch.config" . | fromYaml }}
{{- $new := include "larch.facts" . | fromYaml }}
{{- $store := get $new "larch/bucket" }}
{{- $isAlone := include "larch.isAlone" . }}
{{- $factor := include "larch.factor" . | int }}
{{- $ingesters := include "larch.ingesters" . | int }}

{{- if not (or $isAlone $store) }}
{{- fail "\n\nstorage.s3.bucket is empty: more than one process needs a bucket. Set it, or use mode: single with replicas: 1." }}
{{- end }}

{{- /* The last period of a schema selects the store, whatever else is set. */}}
{{- with dig "schema_config" "configs" list $config }}
{{- $type := (last .).object_store | default "filesystem" }}
{{- $directories := merge dict (dig "storage_config" "named_stores" "filesystem" dict $config) (dig "storage_config" "object_store" "named_stores" "filesystem" dict $config) }}
{{- $isLocal := or (has $type (list "filesystem" "local")) (hasKey $directories $type) }}
{{- if or (eq $type "inmemory") (and $store $isLocal) (and $.Values.storage.s3.bucket (not (has $type (list "s3" "aws" "aws-dynamo")))) }}
{{- fail (printf "\n\nconfig.schema_config: object_store is %s, so no line would reach %s. Remove schema_config; Larch needs none." $type ($store | default "the disk")) }}
{{- end }}
{{- end }}

{{- if .Values.storage.s3.bucket }}
{{- $others := list "storage_config.aws" "storage_config.object_store.s3.bucket_name" "common.storage.s3" "common.storage.object_store.s3" }}
{{- range $block := list "storage_config" "storage_config.object_store" "common.storage" "common.storage.object_store" }}
{{- range list "gcs" "azure" "named_stores" }}{{ $others = append $others (printf "%s.%s" $block .) }}{{ end }}
{{- end }}
{{- range $others }}
{{- if include "larch.setting" (list $ .) }}
{{- fail (printf "\n\n%s and storage.s3.bucket both name a store, and Larch would ignore one. Remove one. Further settings of storage.s3 belong into config.storage_config.object_store.s3." .) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $role, $values := .Values.roles }}
{{- if and $values.scale (gt (int $values.scale.min) (int $values.scale.max)) }}
{{- fail (printf "\n\nroles.%s.scale: min is above max. Lower min, or raise max." $role) }}
{{- end }}
{{- if and $values.disk $values.scale }}
{{- fail (printf "\n\nroles.%s.scale: a role with a disk cannot be autoscaled. Set replicas." $role) }}
{{- end }}
{{- end }}

{{- if eq .Values.mode "cluster" }}
{{- range list "distributor" "ingester" "querier" "query-frontend" "index-gateway" }}
{{- if not (or (dig . "replicas" 0 $roles) (dig . "scale" "" $roles)) }}
{{- fail (printf "\n\nroles.%s.replicas: pushes or queries fail without this role. Set at least 1." .) }}
{{- end }}
{{- end }}
{{- if not $roles.ingester.disk }}
{{- fail "\n\nroles.ingester.disk: an ingester without a disk loses lines when it restarts. Set true." }}
{{- end }}
{{- $hasCompactor := or (dig "compactor" "replicas" 0 $roles) (dig "compactor" "scale" "" $roles) }}
{{- if and (dig "compactor" "retention_enabled" false $config) (not $hasCompactor) }}
{{- fail "\n\nroles.compactor.replicas: retention deletes nothing without this role. Set 1, or turn retention off." }}
{{- end }}
{{- if and .Values.rules (not (or (dig "ruler" "replicas" 0 $roles) (dig "ruler" "scale" "" $roles))) }}
{{- fail "\n\nroles.ruler.replicas: nothing evaluates rules without this role. Set 1, or remove rules." }}
{{- end }}
{{- end }}

{{- $used := eq .Values.mode "single" | ternary "replicas" "roles.ingester.replicas" }}
{{- if lt $ingesters $factor }}
{{- fail (printf "\n\n%s is %d, but replicationFactor %d needs %d ingesters. Keep as many. To do with fewer copies, set replicationFactor=%d, in a running cluster with an upgrade of its own." $used $ingesters $factor $factor (lt $ingesters 3 | ternary 1 3)) }}
{{- end }}

{{- /* Settings in config win, and would take the effect from these values. */}}
{{- if and .Values.retention (or (include "larch.setting" (list . "limits_config.retention_period")) (eq (include "larch.setting" (list . "compactor.retention_enabled")) "false")) }}
{{- fail "\n\nretention has no effect with limits_config.retention_period or with compactor.retention_enabled: false. Remove these from config and env, or remove retention." }}
{{- end }}
{{- with include "larch.setting" (list . "runtime_config.file") }}
{{- if and $.Values.overrides (not (contains "/etc/larch/overrides.yaml" .)) }}
{{- fail "\n\noverrides have no effect with runtime_config.file. Remove one of them, or add /etc/larch/overrides.yaml to that list of files." }}
{{- end }}
{{- end }}
{{- range $tenant, $_ := .Values.rules }}
{{- if or (ne (dig "ruler" "storage" "type" "" $config) "local") (ne (dig "ruler" "storage" "local" "directory" "" $config) "/etc/larch-rules") }}
{{- fail "\n\nrules have no effect with config.ruler.storage. Remove one of them." }}
{{- end }}
{{- $only := $config.no_auth_tenant | default "fake" | toString }}
{{- if and (not $config.auth_enabled) (not (include "larch.hasAccess" $)) (ne $tenant $only) }}
{{- fail (printf "\n\nrules.%s: with tenants: false, all lines belong to the tenant %s. Move the rules to rules.%s, or set tenants: true." $tenant $only $only) }}
{{- end }}
{{- end }}

{{- /* Services, probes, disks and the ring rely on these settings. */}}
{{- $owned := dict
  "common.replication_factor" "Set replicationFactor."
  "common.ring.replication_factor" "Set replicationFactor."
  "ingester.lifecycler.ring.replication_factor" "Set replicationFactor."
  "common.path_prefix" "The disk is at /var/larch."
  "ingester.wal.dir" "The disk is at /var/larch."
  "server.http_listen_port" "The port is 3100."
  "server.grpc_listen_port" "The port is 9095."
  "server.http_path_prefix" "Let the ingress remove a prefix."
  "memberlist.bind_port" "The port is 7946."
  "target" "Set mode."
}}
{{- $listeners := list "server.http_listen_address" "server.grpc_listen_address" "memberlist.bind_addr" }}
{{- range $listeners }}{{ $_ := set $owned . "Probes and other pods call the address of the pod." }}{{ end }}
{{- $identity := list "memberlist.advertise_addr" "memberlist.advertise_port" }}
{{- range list "address" "port" "id" "interface_names" }}{{ $identity = append $identity (print "ingester.lifecycler." .) }}{{ end }}
{{- range $block := list "common" "common.ring" "frontend" "distributor.ring" "index_gateway.ring" "compactor.compactor_ring" "ruler.ring" }}
{{- range list "addr" "port" "id" "interface_names" }}{{ $identity = append $identity (printf "%s.instance_%s" $block .) }}{{ end }}
{{- end }}
{{- range $identity }}{{ $_ := set $owned . "Each pod announces its own name, address and ports." }}{{ end }}
{{- range $key, $cure := $owned }}
{{- $value := include "larch.setting" (list $ $key) }}
{{- $listensEverywhere := and (has $key $listeners) (has (trimAll "[]" $value) (list "0.0.0.0" "::")) }}
{{- if and $value (not $listensEverywhere) }}
{{- fail (printf "\n\n%s: the chart chooses this setting, so remove it from config and env. %s" $key $cure) }}
{{- end }}
{{- end }}

{{- /* The root file system is read-only. Relative paths begin at /var/larch. */}}
{{- $writable := list "/var/larch" }}
{{- range .Values.extraVolumeMounts }}{{ if not .readOnly }}{{ $writable = append $writable (clean .mountPath) }}{{ end }}{{ end }}
{{- range $key := list
  "common.storage.filesystem.chunks_directory" "common.storage.object_store.filesystem.dir"
  "storage_config.filesystem.directory" "storage_config.object_store.filesystem.dir"
  "chunk_store_config.disk_cache.directory" "ingester.shutdown_marker_path" "ruler.rule_path" "ruler.wal.dir"
  "access.audit.directory"
}}
{{- $path := include "larch.setting" (list $ $key) }}
{{- $path = isAbs $path | ternary $path (print "/var/larch/" $path) | clean }}
{{- $isWritable := false }}
{{- range $writable }}{{ $isWritable = or $isWritable (hasPrefix (print . "/") (print $path "/")) }}{{ end }}
{{- if not $isWritable }}
{{- fail (printf "\n\n%s: pods cannot write to %s. Remove the setting, or choose a directory below /var/larch or a writable entry of extraVolumeMounts." $key $path) }}
{{- end }}
{{- end }}

{{- if eq (dig "server" "http_tls_config" "client_auth_type" "" .Values.config) "RequireAndVerifyClientCert" }}
{{- fail "\n\nconfig.server.http_tls_config.client_auth_type: the probes of Kubernetes have no certificate. Let a proxy require one." }}
{{- end }}

{{- /* Each mode ignores the other's number of pods. An upgrade may keep that from before a change of the mode. */}}
{{- $unused := eq .Values.mode "single" | ternary "roles.ingester.replicas" "replicas" }}
{{- $unusedCount := get $new (print "larch/" $unused) }}
{{- $default := eq $unused "replicas" | ternary 1 3 }}
{{- $isIgnored := not (has (int $unusedCount) (list $default $ingesters)) }}
{{- $ignored := printf "\n\n%s has no effect in the mode %s. Set %s instead, and leave %s at %d." $unused .Values.mode $used $unused $default }}
{{- if and $isIgnored .Release.IsInstall }}{{ fail $ignored }}{{ end }}

{{- /* The rest looks into the cluster, which `helm template` cannot see. */}}
{{- $account := include "larch.account" . }}
{{- if and (not .Values.serviceAccount.create) (ne $account "default") (include "larch.isMissing" (list . "ServiceAccount" $account)) }}
{{- fail (printf "\n\nserviceAccount.name: the account %s does not exist or would be deleted by this upgrade, so no pod could start. Name an account that you have created, or set serviceAccount.create=true." $account) }}
{{- end }}
{{- range $tenant, $sources := .Values.rules }}
{{- range $sources.configMaps }}
{{- if include "larch.isMissing" (list $ "ConfigMap" .) }}
{{- fail (printf "\n\nrules.%s.configMaps: the ConfigMap %s does not exist or would be deleted by this upgrade. Correct the name, or create it first." $tenant .) }}
{{- end }}
{{- end }}
{{- end }}

{{- $kubectl := printf "kubectl -n %s" .Release.Namespace }}
{{- $size := toString .Values.disk.size }}
{{- $stale := list }}
{{- range (include "larch.existing" (list . "apps/v1" "StatefulSet") | fromJson).items }}
{{- $role := get .metadata.labels "app.kubernetes.io/component" }}
{{- $facts := .metadata.annotations | default dict }}

{{- if and (ne $role "ruler") (ne .metadata.name (printf "%s-%s" $name $role)) }}
{{- fail (printf "\n\nThese values replace the StatefulSet %s, which would strand its disks. Keep the names with fullnameOverride=%s. Only lines in a bucket can move to other names: upgrade with a bucket if there is none, then uninstall, and install with that bucket." .metadata.name (trimSuffix (print "-" $role) .metadata.name)) }}
{{- end }}

{{- if and $isIgnored (ne (dig (print "larch/" $unused) $unusedCount $facts) $unusedCount) }}{{ fail $ignored }}{{ end }}

{{- if hasKey $facts "larch/bucket" }}
{{- $old := get $facts "larch/bucket" }}
{{- if and (not $old) (not $isAlone) }}
{{- fail "\n\nThe lines are on the disk of one pod, and further pods would answer without them. First upgrade with only the bucket, then with more pods." }}
{{- else if and $old (ne $old $store) }}
{{- fail (printf "\n\nThese values change the store from %s to %s. If the first has lines, nothing moves them: copy them with `larchctl restore`. After that, or if it was a mistake and never got a line, allow the change:\n\n  %s annotate statefulset %s larch/bucket-\n" $old ($store | default "the disk") $kubectl .metadata.name) }}
{{- end }}
{{- $endpoint := get $new "larch/endpoint" }}
{{- $oldEndpoint := get $facts "larch/endpoint" }}
{{- if and $old (ne $oldEndpoint $endpoint) }}
{{- fail (printf "\n\nThese values change the endpoint of %s from %s to %s. If that is another server, nothing moves the lines: copy them with `larchctl restore`. After that, or if the same bucket only has a new address, allow the change:\n\n  %s annotate statefulset %s larch/bucket-\n" $old ($oldEndpoint | default "the default") ($endpoint | default "the default") $kubectl .metadata.name) }}
{{- end }}
{{- end }}

{{- /* Only in the mode single is an ingester an entry. */}}
{{- $wasAlone := and (eq $role "ingester") (eq (int .spec.replicas) 1) (hasKey .spec.template.metadata.labels "larch/entry") }}
{{- if and $wasAlone (not $isAlone) }}
{{- $status := .status | default dict }}
{{- $isCurrent := eq (int $status.observedGeneration) (int .metadata.generation) }}
{{- if not (and $isCurrent $status.updatedReplicas $status.readyReplicas) }}
{{- fail (printf "\n\nThe pod %s-0 is not ready with its latest settings. It may be uploading its disk, and further pods would answer without those lines. Repair it, or wait for it:\n\n  %s rollout status statefulset %s\n" .metadata.name $kubectl .metadata.name) }}
{{- end }}
{{- end }}

{{- $oldFactor := get $facts "larch/replication-factor" | int }}
{{- if and (lt $ingesters $oldFactor) (lt $ingesters (int .spec.replicas)) }}
{{- fail (printf "\n\nThe running pods keep %d copies of each line and need as many ingesters. First upgrade with only a lower replicationFactor, then with fewer pods." $oldFactor) }}
{{- end }}

{{- /* Kubernetes cannot change the disks of a StatefulSet, so somebody has to. */}}
{{- if dig $role "disk" false $roles }}
{{- $disk := (first .spec.volumeClaimTemplates).spec }}
{{- if ne ($disk.storageClassName | default "") $.Values.disk.class }}
{{- fail (printf "\n\ndisk.class: existing disks keep their class. To use it for new disks, remove the StatefulSet but not its pods, and upgrade again:\n\n  %s delete statefulset %s --cascade=orphan\n" $kubectl .metadata.name) }}
{{- end }}
{{- $oldSize := toString $disk.resources.requests.storage }}
{{- $growth := sub (include "larch.bytes" $size) (include "larch.bytes" $oldSize) }}
{{- if lt $growth 0 }}
{{- fail (printf "\n\ndisk.size: the existing disks have %s and cannot shrink. Keep that size. To use %s for new disks only, remove the StatefulSet but not its pods, and upgrade again:\n\n  %s delete statefulset %s --cascade=orphan\n" $oldSize $size $kubectl .metadata.name) }}
{{- else if gt $growth 0 }}
{{- $stale = append $stale .metadata.name }}
{{- end }}
{{- end }}
{{- end }}

{{- $claims := dict }}
{{- range (include "larch.existing" (list . "v1" "PersistentVolumeClaim") | fromJson).items }}
{{- if regexMatch "^data-.+-ingester-[0-9]+$" .metadata.name }}
{{- $owner := regexReplaceAll "^data-(.+)-ingester-[0-9]+$" .metadata.name "${1}" }}
{{- $_ := set $claims $owner (append (get $claims $owner | default list) .metadata.name) }}
{{- end }}
{{- end }}

{{- /* `helm uninstall` keeps the disks, but only pods with the same names mount them. */}}
{{- if not (hasKey $claims $name) }}
{{- range $owner, $names := $claims }}
{{- fail (printf "\n\nThe disk %s is from an installation with other names, and Larch would start without its lines. Set fullnameOverride=%s to use it. If its lines are in the bucket, or you do not need them, set the disks aside:\n\n  %s label pvc %s app.kubernetes.io/instance-\n" (first $names) $owner $kubectl (join " " $names)) }}
{{- end }}
{{- end }}

{{- if $stale }}
{{- $select := printf "app.kubernetes.io/name=larch,app.kubernetes.io/instance=%s" .Release.Name }}
{{- $patch := printf `{"spec":{"resources":{"requests":{"storage":"%s"}}}}` $size }}
{{- $grow := printf "%s get pvc -l %s -o name | xargs -I{} %s patch {} -p '%s'" $kubectl $select $kubectl $patch }}
{{- $orphan := printf "%s delete statefulset %s --cascade=orphan" $kubectl (join " " $stale) }}
{{- fail (printf "\n\ndisk.size: the existing disks do not have %s. Grow them, remove the StatefulSets but not their pods, and upgrade again:\n\n  %s\n  %s\n" $size $grow $orphan) }}
{{- end }}
{{- end }}

{{- /* Refuses values that cannot work, or that would strand lines. Renders nothing. */}}
{{- $name := include "larch.name" . }}
{{- $roles := include "larch.roles" . | fromYaml }}
{{- $store := include "larch.location" . }}
{{- $isAlone := include "larch.isAlone" . }}
{{- $factor := include "larch.factor" . | int }}
{{- $ingesters := include "larch.ingesters" . | int }}

{{- if not (or $isAlone $store) }}
{{- fail "\n\nstorage.s3.bucket is empty: more than one process needs a bucket. Set it, or use mode: single with replicas: 1." }}
{{- end }}

{{- range $role, $values := .Values.roles }}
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
{{- if and (include "larch.config" . | fromYaml | dig "compactor" "retention_enabled" false) (not $hasCompactor) }}
{{- fail "\n\nroles.compactor.replicas: retention deletes nothing without this role. Set 1, or turn retention off." }}
{{- end }}
{{- end }}

{{- if lt $ingesters $factor }}
{{- $key := eq .Values.mode "single" | ternary "replicas" "roles.ingester.replicas" }}
{{- fail (printf "\n\n%s is %d, but replicationFactor %d needs %d ingesters. Keep as many. To do with fewer copies, lower replicationFactor, in a running cluster with an upgrade of its own." $key $ingesters $factor $factor) }}
{{- end }}

{{- /* Services, probes and disks rely on these settings. */}}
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
}}
{{- range $key, $cure := $owned }}
{{- $value := $.Values.config }}
{{- range splitList "." $key }}
{{- $value = get (kindIs "map" $value | ternary $value dict) . }}
{{- end }}
{{- if or $value (contains (printf "\"LARCH__%s\"" (upper $key | replace "." "__")) (toJson $.Values.env)) }}
{{- fail (printf "\n\n%s: the chart chooses this setting, so remove it from config and env. %s" $key $cure) }}
{{- end }}
{{- end }}

{{- if eq (dig "server" "http_tls_config" "client_auth_type" "" .Values.config) "RequireAndVerifyClientCert" }}
{{- fail "\n\nconfig.server.http_tls_config.client_auth_type: the probes of Kubernetes have no certificate. Let a proxy require one." }}
{{- end }}

{{- /* The rest compares with the running release, which `helm template` cannot see. */}}
{{- $kubectl := printf "kubectl -n %s" .Release.Namespace }}
{{- $size := toString .Values.disk.size }}
{{- $stale := list }}
{{- range (include "larch.existing" (list . "apps/v1" "StatefulSet") | fromJson).items }}
{{- $role := get .metadata.labels "app.kubernetes.io/component" }}
{{- $facts := .metadata.annotations | default dict }}

{{- if eq $role "all" }}
{{- fail (printf "\n\nThe StatefulSet %s is from an earlier chart, whose disks have other names. Rename them as CHANGELOG.md says under \"Upgrade the chart\"." .metadata.name) }}
{{- else if and (ne $role "ruler") (ne .metadata.name (printf "%s-%s" $name $role)) }}
{{- fail (printf "\n\nThese values replace the StatefulSet %s, which would strand its disks. Keep fullnameOverride, or uninstall and install with the same bucket." .metadata.name) }}
{{- end }}

{{- if hasKey $facts "larch/bucket" }}
{{- $old := get $facts "larch/bucket" }}
{{- if and (not $old) (not $isAlone) }}
{{- fail "\n\nThe lines are on the disk of one pod, and further pods would answer without them. First upgrade with only the bucket, then with more pods." }}
{{- else if and $old (ne $old $store) }}
{{- fail (printf "\n\nThese values change the store from %s to %s. If the first has lines, nothing moves them: copy them with `larchctl restore`. After that, or if it was a mistake and never got a line, allow the change:\n\n  %s annotate statefulset %s larch/bucket-\n" $old ($store | default "the disk") $kubectl .metadata.name) }}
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
{{- if ne $disk.resources.requests.storage $size }}
{{- $stale = append $stale .metadata.name }}
{{- end }}
{{- end }}
{{- end }}

{{- /* An earlier chart gave the disks of the mode single other names, and no pod would mount them. */}}
{{- $disks := dict }}
{{- range (include "larch.existing" (list . "v1" "PersistentVolumeClaim") | fromJson).items }}
{{- $_ := set $disks (get .metadata.labels "app.kubernetes.io/component") .metadata.name }}
{{- end }}
{{- if and $disks.all (or .Release.IsInstall (not $disks.ingester)) }}
{{- fail (printf "\n\nThe disk %s is from an earlier chart, and Larch would start without its lines. Rename it as CHANGELOG.md says under \"Upgrade the chart\", or delete it if you do not need them." $disks.all) }}
{{- end }}

{{- if $stale }}
{{- $select := printf "app.kubernetes.io/name=larch,app.kubernetes.io/instance=%s" .Release.Name }}
{{- $patch := printf `{"spec":{"resources":{"requests":{"storage":"%s"}}}}` $size }}
{{- $grow := printf "%s get pvc -l %s -o name | xargs -I{} %s patch {} -p '%s'" $kubectl $select $kubectl $patch }}
{{- $orphan := printf "%s delete statefulset %s --cascade=orphan" $kubectl (join " " $stale) }}
{{- fail (printf "\n\ndisk.size: the existing disks do not have %s. Grow them, remove the StatefulSets but not their pods, and upgrade again:\n\n  %s\n  %s\n" $size $grow $orphan) }}
{{- end }}

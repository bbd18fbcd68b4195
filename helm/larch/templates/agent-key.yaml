{{- /*
A Job asks the servers for the agents' key, and puts it into a Secret. The chart renders no data, so Helm and Argo CD leave it
alone. The Job is no hook, so that it also runs after `kubectl apply`.
*/}}
{{- if include "larch.createsAgentKey" . }}
{{- $name := include "larch.agentSecret" . }}
{{- $tenant := include "larch.agentTenantOrDefault" . }}
{{- $address := printf "%s://%s:3100" (include "larch.toolScheme" .) (include "larch.name" .) }}
{{- $key := include "larch.toolKey" (list . "admin-key") | fromYaml }}
{{- $command := list "larchctl" "agent-key" .Release.Namespace $name $tenant "--addr" $address }}
{{- /* The key alone then decides the tenant. The agents may have had theirs from access.secret. */}}
{{- if not (include "larch.agentTenant" .) }}
{{- $command = concat $command (list "--keep-tenant" "--earlier-key" "/etc/larch-earlier/key") }}
{{- $secret := dict "secretName" (include "larch.accessSecret" .) "optional" true "items" (list (dict "key" "agent-key" "path" "key")) }}
{{- $mount := dict "name" "earlier" "mountPath" "/etc/larch-earlier" "readOnly" true }}
{{- $_ := set $key.pod "volumes" (append $key.pod.volumes (dict "name" "earlier" "secret" $secret)) }}
{{- $_ := set $key.container "volumeMounts" (append $key.container.volumeMounts $mount) }}
{{- end }}
{{- $container := dict "name" "agent-key" "command" $command }}
{{- $pod := dict "restartPolicy" "OnFailure" "serviceAccountName" $name "automountServiceAccountToken" true }}
{{- $spec := include "larch.toolPod" (list . (merge $container $key.container) (merge $pod $key.pod)) }}
{{- $labels := merge (dict "larch/job" "agent-key") .Values.podLabels (include "larch.labels" . | fromYaml) | toYaml }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "larch.metadata" (list . "agent-key") | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "larch.metadata" (list . "agent-key") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "larch.metadata" (list . "agent-key") | nindent 2 }}
rules: [{ apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}], verbs: [get, patch] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "larch.metadata" (list . "agent-key") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }]
---
{{- /* A Job cannot change. Each upgrade gets a new one, which replaces a key that was revoked or lost with its disk. */}}
apiVersion: batch/v1
kind: Job
metadata: {{- include "larch.metadata" (list . (print "agent-key-" (print $spec $labels .Release.Revision | sha256sum | trunc 10))) | nindent 2 }}
spec:
  template:
    metadata:
      labels: {{- nindent 8 $labels }}
    spec: {{- nindent 6 $spec }}
{{- end }}

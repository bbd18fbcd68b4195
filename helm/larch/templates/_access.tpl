{{/* The name of the Secret for access control, or empty. `--reuse-values` can leave out the whole block `access`. */}}
{{- define "larch.accessSecret" -}}
{{ .Values.access | default dict | dig "secret" "" }}
{{- end }}

{{/* "true" if the servers ask for credentials. */}}
{{- define "larch.hasAccess" -}}
{{- if and (include "larch.accessSecret" .) (dig "enforce" true .Values.access) }}true{{ end -}}
{{- end }}

{{/* "true" if the secret between the processes comes from that Secret. It stays when `enforce` is turned off. */}}
{{- define "larch.setsClusterSecret" -}}
{{- $hasOwn := include "larch.setting" (list . "memberlist.cluster_secret") -}}
{{- if and (include "larch.accessSecret" .) (include "larch.store" .) (not $hasOwn) }}true{{ end -}}
{{- end }}

{{/* The block `access` of the settings. It leaves out empty values, so that Larch's defaults apply. */}}
{{- define "larch.accessConfig" -}}
{{- $config := dict "file" "/etc/larch-access/access.yaml" -}}
{{- range $name, $values := pick .Values.access "oidc" "audit" -}}
{{- range $key, $value := $values -}}
{{- if $value }}{{ $_ := merge $config (dict $name (dict (snakecase $key) $value)) }}{{ end -}}
{{- end -}}
{{- end -}}
{{ toYaml $config }}
{{- end }}

{{/*
Fields of a `container` and a `pod` that give larchctl a key; none without the Secret. Takes a list: the root and an entry of the
Secret. Unlike a variable, the file follows a change of the Secret.
*/}}
{{- define "larch.toolKey" -}}
{{- with include "larch.accessSecret" (first .) -}}
container:
  env: [{ name: LARCH_TOKEN_FILE, value: /etc/larch-key/key }]
  volumeMounts: [{ name: key, mountPath: /etc/larch-key, readOnly: true }]
pod:
  volumes: [{ name: key, secret: { secretName: {{ quote . }}, items: [{ key: {{ last $ }}, path: key }] } }]
{{- else -}}
{ container: {}, pod: {} }
{{- end -}}
{{- end }}

{{/* The commands from nothing to a Secret and an admin key. */}}
{{- define "larch.accessCommands" -}}
larchctl access init larch-access.yaml >admin.key
kubectl -n {{ .Release.Namespace }} create secret generic larch-access --from-file=access.yaml=larch-access.yaml \
  --from-file=admin-key=admin.key --from-literal=cluster-secret=$(openssl rand -hex 32)
{{- end }}

{{- if include "larch.hasServers" . }}
{{- /* Refuses values that expose Larch without a login, or that lock out the chart's own pods. Renders nothing. */}}
{{- $access := .Values.access | default dict }}
{{- $secret := include "larch.accessSecret" . }}
{{- $hasAccess := include "larch.hasAccess" . }}
{{- $guide := "See \"Require keys\" in docs/install.md." }}
{{- $commands := include "larch.accessCommands" . | indent 2 }}

{{- $entrance := "" }}
{{- if not $access.proxyAuthenticates }}
{{- if .Values.httpRoute.enabled }}{{ $entrance = "httpRoute" }}{{ end }}
{{- if .Values.ingress.enabled }}{{ $entrance = "ingress" }}{{ end }}
{{- end }}
{{- if and $entrance (not $hasAccess) }}
{{- if $secret }}
{{- fail (printf "\n\n%s.enabled: with access.enforce=false, everybody who reaches it could read and write all logs. Turn it off, or set access.proxyAuthenticates=true if a proxy in front of Larch authenticates all clients." $entrance) }}
{{- end }}
{{- fail (printf "\n\n%s.enabled: without access.secret, everybody who reaches it could read and write all logs. If a proxy in front of Larch authenticates all clients, set access.proxyAuthenticates=true. Otherwise run these commands, and set access.secret=larch-access. %s\n\n%s\n" $entrance $guide $commands) }}
{{- end }}

{{- if or (include "larch.setting" (list . "access.file")) (hasKey (.Values.config | default dict | dig "access" dict | default dict) "file") }}
{{- fail "\n\naccess.file: probes and hooks must know about access control, so remove this setting from config and env. Set access.secret." }}
{{- end }}
{{- range $name, $values := pick $access "oidc" "audit" }}
{{- if and (not $secret) (values ($values | default dict) | compact) }}
{{- fail (printf "\n\naccess.%s has no effect without access.secret. %s" $name $guide) }}
{{- end }}
{{- end }}

{{- /* The rest looks into the cluster, which `helm template` cannot see. */}}
{{- range (include "larch.existing" (list . "v1" "Pod") | fromJson).items }}
{{- $hasEnded := or .metadata.deletionTimestamp (has (dig "status" "phase" "" .) (list "Failed" "Succeeded")) }}
{{- if and (hasKey .metadata.labels "larch/gossip") (not $hasEnded) }}
{{- $isProtected := false }}
{{- range .spec.volumes }}{{ $isProtected = or $isProtected (eq .name "access-file") }}{{ end }}
{{- if and $isProtected (not $secret) }}
{{- fail (printf "\n\naccess.secret is empty, but the pod %s asks for credentials. Keep the value. To let everybody in, first upgrade with access.enforce=false, and then remove access.secret." .metadata.name) }}
{{- end }}
{{- if and $entrance (not $isProtected) }}
{{- fail (printf "\n\n%s.enabled: the pod %s answers everybody until it is replaced. First upgrade with access.secret and %s.enabled=false, and then turn it on. If it is open already, or a proxy protects it, set access.proxyAuthenticates=true for this upgrade instead." $entrance .metadata.name $entrance) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* An entry of extraObjects may create or change the Secret, also through an operator. */}}
{{- if and $secret (not (contains $secret (toJson .Values.extraObjects))) }}
{{- if include "larch.isMissing" (list . "Secret" $secret) }}
{{- fail (printf "\n\naccess.secret: the Secret %s does not exist or would be deleted by this upgrade. Correct the name, or create it first:\n\n%s\n" $secret (replace "generic larch-access" (print "generic " $secret) $commands)) }}
{{- end }}
{{- with and .Chart.IsRoot (lookup "v1" "Secret" .Release.Namespace $secret) }}
{{- $entries := .data | default dict }}
{{- $needed := dict "access.yaml" "It is the file that `larchctl access init` writes." "admin-key" "The hooks and `helm test` need the key that `larchctl access init` prints." }}
{{- if include "larch.setsClusterSecret" $ }}
{{- $_ := set $needed "cluster-secret" "The processes need a secret for their calls, such as the output of `openssl rand -hex 32`." }}
{{- end }}
{{- if $.Values.monitoring.serviceMonitor }}
{{- $_ := set $needed "monitor-key" "With monitoring.serviceMonitor, Prometheus needs a key with the role monitor." }}
{{- end }}
{{- range $entry, $reason := $needed }}
{{- if not (get $entries $entry) }}
{{- fail (printf "\n\naccess.secret: the Secret %s has no entry %s. %s %s" $secret $entry $reason $guide) }}
{{- end }}
{{- end }}
{{- if and $.Values.monitoring.serviceMonitor (get $entries "monitor-key" | b64dec | hasSuffix "\n") }}
{{- fail (printf "\n\naccess.secret: the entry monitor-key of the Secret %s ends with a line break, which Prometheus cannot send. Use --from-literal=monitor-key=$(cat monitor.key)." $secret) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

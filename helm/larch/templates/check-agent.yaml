{{- /* Refuses values with which the agent cannot work. Renders nothing. */}}
{{- if not (include "larch.hasServers" .) }}
{{- if not (and (include "larch.hasAgent" .) (or .Values.agent.url (dig "clients" "" (.Values.agent.config | default dict)))) }}
{{- fail "\n\nThe mode agent needs agent.enabled=true, and the address of a Larch in agent.url." }}
{{- end }}
{{- if and (include "larch.accessSecret" .) (not .Values.agent.secret) }}
{{- fail "\n\naccess.secret has no effect in the mode agent. Remove it, and set agent.secret to the Secret with the entry agent-key." }}
{{- end }}
{{- range (include "larch.existing" (list . "apps/v1" "StatefulSet") | fromJson).items }}
{{- fail (printf "\n\nThe mode agent would delete the StatefulSet %s. Install the agent as a release of its own." .metadata.name) }}
{{- end }}
{{- end }}

{{- if include "larch.hasAgent" . }}
{{- $agent := .Values.agent }}
{{- $config := $agent.config | default dict }}
{{- if and $agent.url (include "larch.hasServers" .) }}
{{- fail "\n\nagent.url: the agent of this release sends to its servers. Remove the value, or set mode=agent." }}
{{- end }}
{{- if not (or $agent.pods $agent.otlp $config.scrape_configs) }}
{{- fail "\n\nagent.pods is false, so the agent has nothing to read. Add agent.config.scrape_configs, or set agent.enabled=false." }}
{{- end }}
{{- if and $agent.leanLabels (not $agent.pods) }}
{{- fail "\n\nagent.leanLabels has no effect with agent.pods=false. Remove it." }}
{{- end }}
{{- if ne (dig "server" "http_listen_port" 9080 $config | int) 9080 }}
{{- fail "\n\nagent.config.server.http_listen_port: probes and Prometheus call port 9080. Remove the setting." }}
{{- end }}
{{- if and $agent.otlp (include "larch.hasServers" .) }}
{{- range .Values.env }}
{{- if regexMatch "^LARCH__(DISTRIBUTOR|LIMITS_CONFIG)__(OTLP_CONFIG|DISCOVER_SERVICE_NAME)" .name }}
{{- fail (printf "\n\nagent.otlp: the agents need the setting %s too, but cannot get it from env. Move it to config." .name) }}
{{- end }}
{{- end }}
{{- if and (include "larch.agentSecret" .) (not (include "larch.agentTenant" .)) }}
{{- range $tenant, $limits := .Values.overrides }}
{{- if pick ($limits | default dict) "otlp_config" "discover_service_name" }}
{{- fail (printf "\n\nagent.otlp: overrides.%s has rules for OTLP, and only the agents' key knows whether they apply. Set agent.tenant." $tenant) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The rest looks into the cluster, which `helm template` cannot see. */}}
{{- $level := lookup "v1" "Namespace" "" .Release.Namespace | dig "metadata" "labels" "pod-security.kubernetes.io/enforce" "privileged" }}
{{- if ne $level "privileged" }}
{{- fail (printf "\n\nagent.enabled: the namespace %s enforces %s pod security, which forbids the host paths of the agent. Set agent.enabled=false, and install the agent with mode=agent into a privileged namespace. See \"Run under restricted pod security\" in docs/agent.md." .Release.Namespace $level) }}
{{- end }}
{{- range $key, $secret := pick $agent "secret" "caSecret" }}
{{- if and $secret (not (contains $secret (toJson $.Values.extraObjects))) (include "larch.isMissing" (list $ "Secret" $secret)) }}
{{- fail (printf "\n\nagent.%s: the Secret %s does not exist. Correct the name, or create it first." $key $secret) }}
{{- end }}
{{- end }}
{{- end }}

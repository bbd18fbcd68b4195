{{/* "true" unless the release is only the agent. */}}
{{- define "larch.hasServers" -}}
{{- if ne .Values.mode "agent" }}true{{ end -}}
{{- end }}

{{/* "true" if the release has the agent. `--reuse-values` can leave out its whole block. */}}
{{- define "larch.hasAgent" -}}
{{- if .Values.agent | default dict | dig "enabled" false }}true{{ end -}}
{{- end }}

{{/* Its own name keeps the agent out of the servers' Services, and away from their internal ports. */}}
{{- define "larch.selectAgent" -}}
app.kubernetes.io/name: larch-agent
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* "true" if the release has the collector of events. With `--reuse-values`, the value can be missing. */}}
{{- define "larch.hasEvents" -}}
{{- if and (include "larch.hasAgent" .) (dig "events" true .Values.agent) }}true{{ end -}}
{{- end }}

{{/* Selects the agents and the collector of events. */}}
{{- define "larch.selectCollectors" -}}
matchLabels: { app.kubernetes.io/instance: {{ quote .Release.Name }} }
matchExpressions: [{ key: app.kubernetes.io/name, operator: In, values: [larch-agent, larch-events] }]
{{- end }}

{{/* "true" if a Job creates the agents' key. */}}
{{- define "larch.createsAgentKey" -}}
{{- if and (include "larch.hasAgent" .) (include "larch.hasServers" .) (include "larch.hasAccess" .) (not .Values.agent.secret) }}true{{ end -}}
{{- end }}

{{/* The Secret with the entry agent-key, or empty. */}}
{{- define "larch.agentSecret" -}}
{{ if include "larch.createsAgentKey" . }}{{ include "larch.name" . }}-agent-key{{ else }}{{ .Values.agent.secret }}{{ end }}
{{- end }}

{{- define "larch.agentTenant" -}}
{{ .Values.agent.tenant | default (.Values.tenants | ternary "kubernetes" "") }}
{{- end }}

{{/* Without a tenant of their own, the agents write to that of their key, or of requests without a header. */}}
{{- define "larch.agentTenantOrDefault" -}}
{{ include "larch.agentTenant" . | default .Values.config.no_auth_tenant | default "fake" }}
{{- end }}

{{/* The agent's configuration file. */}}
{{- define "larch.agentConfig" -}}
{{- $agent := .Values.agent -}}
{{- $own := printf "%s://%s.%s:3100" (include "larch.scheme" .) (include "larch.name" .) .Release.Namespace -}}
{{- $address := $agent.url | default $own | trimSuffix "/loki/api/v1/push" | trimSuffix "/" -}}
{{- $client := dict "name" "larch" "url" (print $address "/loki/api/v1/push") -}}
{{- with include "larch.agentTenant" . }}{{ $_ := set $client "tenant_id" . }}{{ end -}}
{{- with $agent.labels }}{{ $_ := set $client "external_labels" . }}{{ end -}}
{{- if include "larch.agentSecret" . }}{{ $_ := set $client "bearer_token_file" "/etc/larch-key/key" }}{{ end -}}
{{- if $agent.caSecret -}}
{{- $_ := set $client "tls_config" (dict "ca_file" "/etc/larch-ca/ca.crt") -}}
{{- else if and (not $agent.url) (hasPrefix "https" $own) -}}
{{- $_ := set $client "tls_config" (dict "insecure_skip_verify" true) -}}
{{- end -}}
{{- /* A node without pods to read must not hold up a rollout. */}}
{{- $server := dict "http_listen_address" "0.0.0.0" "http_listen_port" 9080 "health_check_target" false -}}
{{- $config := mergeOverwrite (dict "server" $server "clients" (list $client)) (deepCopy ($agent.config | default dict)) -}}
{{- if $agent.otlp -}}
{{- $job := dict "job_name" "otlp" "otlp" (include "larch.agentOtlp" . | fromYaml) -}}
{{- $_ := set $config "scrape_configs" (append ($config.scrape_configs | default list) $job) -}}
{{- end -}}
{{ toYaml $config }}
{{- end }}

{{/* The agent's block `otlp`. The agent maps the attributes, so the servers' rules, which may drop private ones, never see them. */}}
{{- define "larch.agentOtlp" -}}
{{- $block := dig "distributor" "otlp_config" dict .Values.config | default dict | deepCopy -}}
{{- $limits := get (.Values.overrides | default dict) (include "larch.agentTenantOrDefault" .) -}}
{{- range list .Values.config.limits_config $limits -}}
{{- $block = mergeOverwrite $block (pick (. | default dict) "otlp_config" "discover_service_name" | deepCopy) -}}
{{- end -}}
{{ set $block "listen_address" "0.0.0.0" | toYaml }}
{{- end }}

{{/* The configuration file of the collector of events. The jobs of the agents belong to their nodes. */}}
{{- define "larch.eventsConfig" -}}
{{- $config := omit (include "larch.agentConfig" . | fromYaml) "scrape_configs" -}}
{{- /* The next pod sends all events again, and Larch merges them only if their labels are the same. */}}
{{- $changing := list "HOSTNAME" -}}
{{- range .Values.agent.env -}}
{{- if regexMatch `^(spec\.nodeName|metadata\.(name|uid)|status\..*)$` (dig "valueFrom" "fieldRef" "fieldPath" "" .) -}}
{{- $changing = append $changing (regexQuoteMeta .name) -}}
{{- end -}}
{{- end -}}
{{- range $client := append ($config.clients | default list) ($config.client | default dict) -}}
{{- range $name, $value := $client.external_labels -}}
{{- if regexMatch (printf `\$\{(%s)[}:]` (join "|" $changing)) (toString $value) }}{{ $_ := unset $client.external_labels $name }}{{ end -}}
{{- end -}}
{{- end -}}
{{ toYaml $config }}
{{- end }}

{{/* "true" if the collector of events needs the agents' view of the node, because its settings name a file there. */}}
{{- define "larch.eventsUseNode" -}}
{{- $settings := omit (include "larch.eventsConfig" . | fromYaml) "positions" -}}
{{- $texts := toJson (list $settings .Values.agent.env) -}}
{{- range .Values.agent.hostPaths }}{{ if contains (print `"` (trimSuffix "/" .)) $texts }}true{{ end }}{{ end -}}
{{- end }}

{{/* The spec of a collector's pod. Takes a list: the root, and "agent" or "events". */}}
{{- define "larch.agentPod" -}}
{{- $onNode := eq (last .) "agent" -}}
{{- $name := printf "%s-%s" (include "larch.name" (first .)) (last .) -}}
{{- with first . -}}
{{- $agent := .Values.agent -}}
{{- $usesNode := or $onNode (include "larch.eventsUseNode" .) | empty | not -}}
{{- $hostPaths := $usesNode | ternary $agent.hostPaths list -}}
{{- $basics := omit (include "larch.podBasics" . | fromYaml) "automountServiceAccountToken" -}}
{{- /* Root owns the log files and the state. Without capabilities, it can open nothing that belongs to others. */}}
{{- if $usesNode -}}
{{- $_ := set $basics "securityContext" (dict "runAsUser" 0 "runAsGroup" 0 "seccompProfile" (dict "type" "RuntimeDefault")) -}}
{{- end -}}
{{ toYaml $basics }}
serviceAccountName: {{ $name }}
containers:
  - name: agent
    {{- include "larch.containerBasics" . | nindent 4 }}
    command: [larch-agent]
    args:
      - --config.file=/etc/larch-agent/config.yaml
      - --state-dir=/var/lib/larch-agent
      {{- if not $onNode }}
      - --kubernetes-events
      {{- else if $agent.pods }}
      - --kubernetes
      {{- end }}
      {{- if and $onNode $agent.leanLabels }}
      - --lean-labels
      {{- end }}
    env:
      - { name: HOSTNAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
      {{- range $agent.env }}
      - {{ toJson . }}
      {{- end }}
    ports: [{ name: http-metrics, containerPort: 9080 }]
    readinessProbe: { httpGet: { path: /ready, port: http-metrics }, periodSeconds: 5 }
    resources: {{ toJson $agent.resources }}
    volumeMounts:
      - { name: config, mountPath: /etc/larch-agent, readOnly: true }
      - { name: state, mountPath: /var/lib/larch-agent }
      {{- range $index, $path := $hostPaths }}
      - { name: host-{{ $index }}, mountPath: {{ quote $path }}, readOnly: true }
      {{- end }}
      {{- if include "larch.agentSecret" . }}
      - { name: key, mountPath: /etc/larch-key, readOnly: true }
      {{- end }}
      {{- if $agent.caSecret }}
      - { name: ca, mountPath: /etc/larch-ca, readOnly: true }
      {{- end }}
volumes:
  - { name: config, configMap: { name: {{ $name }}-config } }
  - name: state
    {{- if $onNode }}
    hostPath: { path: {{ printf "%s/%s/%s" $agent.stateDirectory .Release.Namespace .Release.Name | clean | quote }}, type: DirectoryOrCreate }
    {{- else }}
    emptyDir: {}
    {{- end }}
  {{- range $index, $path := $hostPaths }}
  - { name: host-{{ $index }}, hostPath: { path: {{ quote $path }} } }
  {{- end }}
  {{- with include "larch.agentSecret" . }}
  {{- /* Only a running server can create the key. Until it is there, the agent keeps its lines. */}}
  - { name: key, secret: { secretName: {{ quote . }}, optional: true, items: [{ key: agent-key, path: key }] } }
  {{- end }}
  {{- with $agent.caSecret }}
  - { name: ca, secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] } }
  {{- end }}
{{- end }}
{{- end }}

{{/* The part of the notes about the agent. */}}
{{- define "larch.agentNotes" -}}
{{- $namespace := .Release.Namespace -}}
{{- $secret := include "larch.agentSecret" . -}}
An agent on each node collects logs{{ with include "larch.agentTenant" . }} for the tenant {{ . }}{{ end }}. Read its own log with:

  kubectl -n {{ $namespace }} logs daemonset/{{ include "larch.name" . }}-agent
{{- if include "larch.createsAgentKey" . }}

A Job gives the agents a key that may only write. They keep their lines until it arrives, within about two minutes. Read its log with:

  kubectl -n {{ $namespace }} logs --selector=larch/job=agent-key
{{- else if and $secret (not (lookup "v1" "Secret" $namespace $secret | dig "data" "agent-key" "")) }}

THE AGENTS STILL NEED A KEY. They keep their lines until you run this, with the address of Larch and an admin's key:

  key=$(larchctl key create --name agent --role write --tenant {{ include "larch.agentTenantOrDefault" . }})
  kubectl -n {{ $namespace }} patch secret {{ $secret }} -p '{"stringData":{"agent-key":"'$key'"}}'
{{- end }}
{{- end }}

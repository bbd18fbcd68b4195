{{/* The part of the spec that all pods have. */}}
{{- define "larch.podBasics" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The part that all containers have. */}}
{{- define "larch.containerBasics" -}}
image: {{ include "larch.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
{{- end }}

{{/* A container that runs one small command. Takes a list: the root and the container's own fields. */}}
{{- define "larch.tool" -}}
{{- $resources := dict "requests" (dict "cpu" "10m" "memory" "32Mi") "limits" (dict "memory" "128Mi") -}}
{{ merge dict (last .) (include "larch.containerBasics" (first .) | fromYaml) (dict "resources" $resources) | toYaml }}
{{- end }}

{{/* The spec of a pod with only such a container. Takes a list: the root, the container's fields and the pod's. */}}
{{- define "larch.toolPod" -}}
{{- $root := first . -}}
{{- $containers := dict "containers" (list (include "larch.tool" (initial .) | fromYaml)) -}}
{{- $values := omit (deepCopy $root.Values.pod) "initContainers" "terminationGracePeriodSeconds" "topologySpreadConstraints" -}}
{{- /* A rule that keeps servers apart could leave no node for this pod. */}}
{{- with $values.affinity }}{{ $_ := unset . "podAntiAffinity" }}{{ end -}}
{{ mergeOverwrite (include "larch.podBasics" $root | fromYaml) $values $containers (last .) | toYaml }}
{{- end }}

{{/* Environment, mounts and volumes that the settings may refer to. Servers and the hook that verifies them share these. */}}
{{- define "larch.surroundings" -}}
env:
  {{- if include "larch.store" . }}
  - { name: LARCH__COMMON__INSTANCE_ADDR, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
  {{- end }}
  {{- if include "larch.setsClusterSecret" . }}
  - name: LARCH__MEMBERLIST__CLUSTER_SECRET
    valueFrom: { secretKeyRef: { name: {{ quote .Values.access.secret }}, key: cluster-secret } }
  {{- end }}
  {{- range .Values.env }}
  - {{ toJson . }}
  {{- end }}
  {{- if eq (include "larch.zoneSource" .) "label" }}
  - name: LARCH__COMMON__RING__INSTANCE_AVAILABILITY_ZONE
    valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
  {{- end }}
envFrom:
  {{- range .Values.envFrom }}
  - {{ toJson . }}
  {{- end }}
  {{- with .Values.storage.secret }}
  - secretRef: { name: {{ quote . }} }
  {{- end }}
volumeMounts:
  - { name: config, mountPath: /etc/larch, readOnly: true }
  - { name: data, mountPath: /var/larch }
  {{- /* Kubernetes updates a mounted directory, but not a single file. */}}
  {{- if include "larch.hasAccess" . }}
  - { name: access-file, mountPath: /etc/larch-access, readOnly: true }
  {{- end }}
  {{- if .Values.tls.secret }}
  - { name: tls, mountPath: /etc/larch-tls, readOnly: true }
  {{- end }}
  {{- range $directory, $secret := .Values.mounts }}
  - { name: secret-{{ $secret }}, mountPath: {{ $directory }}, readOnly: true }
  {{- end }}
  {{- range .Values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
volumes:
  {{- if include "larch.hasAccess" . }}
  - name: access-file
    secret: { secretName: {{ quote .Values.access.secret }}, items: [{ key: access.yaml, path: access.yaml }] }
  {{- end }}
  {{- with .Values.tls.secret }}
  - { name: tls, secret: { secretName: {{ quote . }} } }
  {{- end }}
  {{- range values .Values.mounts | uniq | sortAlpha }}
  - { name: secret-{{ . }}, secret: { secretName: {{ . }} } }
  {{- end }}
  {{- range .Values.extraVolumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The spec of a pod of one role. */}}
{{- define "larch.pod" -}}
{{- $root := .root -}}{{- $role := .role -}}{{- $values := .values -}}
{{- $name := include "larch.name" $root -}}
{{- $target := eq $root.Values.mode "single" | ternary "all" $role -}}
{{- $asksNode := eq (include "larch.zoneSource" $root) "node" -}}
{{- $rules := has $target (list "all" "ruler") | ternary $root.Values.rules dict -}}
{{- $surroundings := include "larch.surroundings" $root | fromYaml -}}
{{- $scheme := include "larch.scheme" $root | upper -}}
{{ include "larch.podBasics" $root }}
serviceAccountName: {{ include "larch.account" $root }}
{{- /* An ingester uploads its rows before it stops. */}}
terminationGracePeriodSeconds: {{ if $values.disk }}600{{ else }}60{{ end }}
topologySpreadConstraints:
  {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "larch.select" $root | nindent 8 }}
        app.kubernetes.io/component: {{ $role }}
  {{- end }}
{{- if $asksNode }}
initContainers:
  - {{- include "larch.tool" (list $root (dict "name" "zone")) | nindent 4 }}
    command: [larchctl, zone, $(NODE), /etc/larch/config.yaml, /run/larch/config.yaml]
    env: [{ name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }]
    volumeMounts:
      - { name: config, mountPath: /etc/larch, readOnly: true }
      - { name: config-with-zone, mountPath: /run/larch }
      - { name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
{{- end }}
containers:
  - name: {{ $target }}
    {{- include "larch.containerBasics" $root | nindent 4 }}
    args: [-config.file={{ $asksNode | ternary "/run" "/etc" }}/larch/config.yaml, -target={{ $target }}]
    ports:
      - { name: http-metrics, containerPort: 3100 }
      - { name: grpc, containerPort: 9095 }
      - { name: gossip, containerPort: 7946, protocol: UDP }
    {{- with $surroundings.env }}
    env: {{ toJson . }}
    {{- end }}
    {{- with $surroundings.envFrom }}
    envFrom: {{ toJson . }}
    {{- end }}
    readinessProbe:
      httpGet: { path: /ready, port: http-metrics, scheme: {{ $scheme }} }
      periodSeconds: 5
      failureThreshold: 2
    {{- /* /ready fails while the log is replayed. */}}
    livenessProbe:
      httpGet: { path: "/ready?alive", port: http-metrics, scheme: {{ $scheme }} }
      periodSeconds: 20
      timeoutSeconds: 5
      failureThreshold: 6
    resources: {{ toJson ($values.resources | default dict) }}
    volumeMounts:
      {{- toYaml $surroundings.volumeMounts | nindent 6 }}
      {{- if $asksNode }}
      - { name: config-with-zone, mountPath: /run/larch, readOnly: true }
      {{- end }}
      {{- range $tenant, $_ := $rules }}
      - { name: {{ include "larch.rulesSuffix" $tenant }}, mountPath: /etc/larch-rules/{{ $tenant }}, readOnly: true }
      {{- end }}
  {{- range $root.Values.extraContainers }}
  - {{ toJson . }}
  {{- end }}
volumes:
  - name: config
    projected:
      sources:
        - configMap: { name: {{ $name }}-{{ include "larch.configSuffix" $root }} }
        - configMap: { name: {{ $name }}-overrides }
  {{- if $asksNode }}
  - name: config-with-zone
    emptyDir: {}
  - name: token
    projected:
      sources:
        - serviceAccountToken: { path: token, expirationSeconds: 600 }
        - configMap: { name: kube-root-ca.crt }
  {{- end }}
  {{- if not $values.disk }}
  - name: data
    emptyDir: {}
  {{- end }}
  {{- range $tenant, $sources := $rules }}
  {{- /* Missing rules must not keep a pod from starting. */}}
  - name: {{ include "larch.rulesSuffix" $tenant }}
    projected:
      sources:
        {{- range prepend ($sources.configMaps | default list) (printf "%s-%s" $name (include "larch.rulesSuffix" $tenant)) }}
        - configMap: { name: {{ quote . }}, optional: true }
        {{- end }}
  {{- end }}
  {{- with $surroundings.volumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

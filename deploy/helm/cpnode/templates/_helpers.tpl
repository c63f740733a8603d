{{/* helm upgrade --reuse-values leaves out the defaults of values that a later chart has added, so the templates repeat them. */}}

{{- define "cpnode.namespace" -}}
{{ .Values.namespaceOverride | default .Release.Namespace }}
{{- end }}

{{- define "cpnode.passwords" -}}
{{ .Values.existingPasswordSecret | default (print .Release.Name "-passwords") }}
{{- end }}

{{- define "cpnode.serviceAccount" -}}
{{ .Values.serviceAccount.name | default .Release.Name }}
{{- end }}

{{- define "cpnode.endpoints" -}}
{{ range $i := until (int .Values.nodes.replicas) }}{{ if $i }},{{ end }}https://{{ $.Release.Name }}-{{ $i }}.$(DOMAIN):7443{{ end }}
{{- end }}

{{- define "cpnode.peers" -}}
{{ range $i := until (int .Values.nodes.replicas) }}
{{- if $i }},{{ end }}{{ $.Release.Name }}-{{ $i }}={{ $.Release.Name }}-{{ $i }}.$(DOMAIN):7490
{{- end }}
{{- end }}

{{/* The names of the brokers' StatefulSets, separated by spaces. */}}
{{- define "cpnode.pools" -}}
{{ range $i, $zone := .Values.brokers.zones | default (list "") }}
{{- if $i }} {{ end }}{{ print $.Release.Name "-brokers-" $zone | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "cpnode.pod" -}}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext: {{ toJson . }}
{{- else }}
securityContext:
  runAsNonRoot: true
  {{- /* OpenShift assigns the IDs, and rejects others. */}}
  {{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- end }}

{{/* The pod of the operator or of a hook. It runs where the nodes may. */}}
{{- define "cpnode.toolPod" -}}
{{ include "cpnode.pod" . }}
nodeSelector: {{ toJson .Values.nodes.nodeSelector }}
tolerations: {{ toJson .Values.nodes.tolerations }}
{{- with pick (.Values.nodes.affinity | default dict) "nodeAffinity" }}
affinity: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "cpnode.toolResources" -}}
resources:
  requests: {cpu: 10m, memory: 128Mi}
  limits: {memory: 128Mi{{ include "cpnode.cpuLimit" .Values.toolCpuLimit }}}
{{- end }}

{{/* Continues a map of limits. */}}
{{- define "cpnode.cpuLimit" -}}
{{ with . }}, cpu: {{ quote . }}{{ end }}
{{- end }}

{{/* The metadata of a hook's pod. Takes the root, and the annotations that the hook itself needs. */}}
{{- define "cpnode.hookMetadata" -}}
{{- $values := .root.Values }}
{{- $hooks := $values.hooks | default dict -}}
labels: {{ mergeOverwrite (omit ($values.podLabels | default dict) "app.kubernetes.io/name") ($hooks.podLabels | default dict) | toJson }}
annotations: {{ mergeOverwrite dict ($values.podAnnotations | default dict) ($hooks.podAnnotations | default dict) (.own | default dict) | toJson }}
{{- end }}

{{/* The volume with which a tool logs in as the administrator. */}}
{{- define "cpnode.loginVolume" -}}
{{- $optional := ternary ", optional: true" "" .optional -}}
- name: login
  projected:
    sources:
      - secret: {name: {{ .root.Release.Name }}-tls, items: [{key: ca.crt, path: ca.crt}]{{ $optional }}}
      - secret: {name: {{ include "cpnode.passwords" .root }}, items: [{key: admin, path: admin}]{{ $optional }}}
{{- end }}

{{/*
Has Helm delete a hook's Job also if it fails or times out, so that it cannot act later. A failed one stays where its log would be
lost: with Argo CD, for which lookup finds nothing, and with a Helm that does not print logs.
*/}}
{{- define "cpnode.jobDeletion" -}}
{{- $printsLogs := semverCompare ">=3.18.0-0" .Capabilities.HelmVersion.Version }}
{{- $isHelm := lookup "v1" "ConfigMap" (include "cpnode.namespace" .) "kube-root-ca.crt" -}}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded{{ if and $printsLogs $isHelm }},hook-failed{{ end }}
{{- end }}

{{- define "cpnode.releaseFlags" -}}
- --release={{ .Release.Name }}
- --overlap={{ .Values.secretOverlapSeconds | default 300 }}s
{{- end }}

{{- define "cpnode.certificateContainer" -}}
# Stops a rollout at its first pod if clients would reject the new certificate.
- name: certificate
  args: [kubernetes, certificate, {{ .host }}]
  {{- include "cpnode.container" .root | nindent 2 }}
  {{- include "cpnode.toolResources" .root | nindent 2 }}
  volumeMounts:
    - {name: config, mountPath: /etc/cpnode, readOnly: true}
{{- end }}

{{/* Ends in the list of variables, which the callers continue. */}}
{{- define "cpnode.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
  - {name: DOMAIN, value: {{ .Release.Name }}-nodes.$(NAMESPACE).svc}
{{- end }}

{{/* The container of a node or broker. GOMEMLIMIT leaves room for 360 MiB of buffers outside the heap, and for the binary. */}}
{{- define "cpnode.server" -}}
{{ include "cpnode.container" .root }}
  - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
  - {name: GOMEMLIMIT, value: {{ sub .size.memoryMiB 512 }}MiB}
  {{- range .root.Values.extraEnv }}
  - {{ toJson . }}
  {{- end }}
resources:
  requests: {cpu: {{ quote .size.cpu }}, memory: {{ .size.memoryMiB }}Mi}
  limits: {memory: {{ .size.memoryMiB }}Mi{{ include "cpnode.cpuLimit" .size.cpuLimit }}}
readinessProbe:
  httpGet: {scheme: HTTPS, port: https, path: /readyz}
  periodSeconds: 2
  timeoutSeconds: 2
{{- end }}

{{- define "cpnode.spread" -}}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {app.kubernetes.io/name: {{ . }}}
{{- end }}

{{/* Every broker needs every listener, or clients miss the groups that it coordinates. */}}
{{- define "cpnode.listeners" -}}
- --kafka.tls.advertised.addr={{ .host }}:9093
{{- if .external.host }}
- --listeners=EXTERNAL://:9094
- --advertised.listeners=EXTERNAL://{{ .external.host }}:{{ .external.port }}
- --listener.security.protocol.map=EXTERNAL:SASL_SSL
- --broker.peer.addr={{ .host }}:9093
{{- end }}
{{- end }}

{{/* Covers the longest drain, which is that of share groups, and the rest of a shutdown. */}}
{{- define "cpnode.grace" -}}
{{- $drain := get .Values.config "broker.drain.ms" | toString }}
{{- $unit := get (dict "s" 1000 "m" 60000 "h" 3600000) (regexFind "[a-z]+" $drain) | default 1 }}
{{- $seconds := divf (mulf (regexFind "[0-9.]+" $drain | default 0) $unit) 1000 | ceil }}
{{- .Values.terminationGracePeriodSeconds | default (max 60 (add 30 (mul 2 $seconds))) }}
{{- end }}

{{/* The configuration is part of the pod, so no pod ever reads another than the one that it was created with. */}}
{{- define "cpnode.annotations" -}}
{{- range $key, $value := omit (.Values.podAnnotations | default dict) "cpnode/config" }}
{{ quote $key }}: {{ quote $value }}
{{- end }}
cpnode/config: |
  {{- include "cpnode.config" . | nindent 2 }}
{{- end }}

{{- define "cpnode.extraSecrets" -}}
{{ .Values.extraSecrets | compact | uniq | toJson }}
{{- end }}

{{- define "cpnode.mounts" -}}
- {name: config, mountPath: /etc/cpnode, readOnly: true}
{{- range $i, $secret := include "cpnode.extraSecrets" . | fromJsonArray }}
- {name: extra-secret-{{ $i }}, mountPath: /etc/cpnode-secrets/{{ $secret }}, readOnly: true}
{{- end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Ends in the sources of /etc/cpnode, which the caller continues. A later source replaces the files of an earlier one. */}}
{{- define "cpnode.volumes" -}}
{{- $optional := ternary ", optional: true" "" .optional }}
{{- with .root }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- range $i, $secret := include "cpnode.extraSecrets" . | fromJsonArray }}
- name: extra-secret-{{ $i }}
  secret: {secretName: {{ $secret }}{{ $optional }}}
{{- end }}
- name: config
  projected:
    sources:
      {{- range compact (append .Values.extraSecrets .Values.objectStore.existingSecret) }}
      - secret: {name: {{ . }}{{ $optional }}}
      {{- end }}
      - downwardAPI:
          items: [{path: cpnode.yaml, fieldRef: {fieldPath: "metadata.annotations['cpnode/config']"}}]
{{- end }}
{{- end }}

{{- define "cpnode.nodeVolumes" -}}
{{- $optional := ternary ", optional: true" "" .optional }}
{{- include "cpnode.volumes" . }}
      - secret: {name: {{ .root.Release.Name }}-tls{{ $optional }}}
      - secret: {name: {{ include "cpnode.passwords" .root }}, items: [{key: admin, path: admins/cpnode-admin}]{{ $optional }}}
{{- end }}

{{/* The flags of a node, apart from its zone. */}}
{{- define "cpnode.nodeFlags" -}}
- --config=/etc/cpnode/cpnode.yaml
- --node-id=$(POD)
- --raft-advertise=$(POD).$(DOMAIN):7490
- --peers={{ include "cpnode.peers" . }}
- --admin.passwords.dir=/etc/cpnode/admins
{{- if (.Values.tableCatalog).enabled }}
- --table.catalog.tls.addr=:7444
{{- end }}
{{- if .Values.nodes.kafka }}
{{ include "cpnode.listeners" (dict "host" "$(POD).$(DOMAIN)" "external" .Values.external) }}
{{- else }}
- --kafka.tls.listen.addr=
{{- if .Values.schemaRegistry.enabled }}
- --schema.registry.tls.addr=
{{- end }}
{{- end }}
{{- with .Values.restoreClusterId }}
- --restore.cluster.id={{ . }}
{{- end }}
{{- end }}

{{- define "cpnode.defaultConfig" -}}
{{- with .Values.objectStore }}
object.store.url: {{ quote .url }}
{{- with .endpoint }}
object.store.endpoint: {{ quote . }}
{{- end }}
{{- with .accessKey }}
object.store.access.key: {{ quote . }}
{{- end }}
{{- if .existingSecret }}
object.store.secret.key.file: /etc/cpnode/secret
{{- end }}
{{- end }}
raft.addr: :7490
raft.tls.cert.file: /etc/cpnode/tls.crt
raft.tls.key.file: /etc/cpnode/tls.key
raft.tls.ca.file: /etc/cpnode/ca.crt
raft.tls.names: {{ .Release.Name }}-node
https.addr: :7443
kafka.tls.listen.addr: :9093
tls.cert.file: /etc/cpnode/tls.crt
tls.key.file: /etc/cpnode/tls.key
{{- with .Values.tls.protocols }}
ssl.enabled.protocols: {{ join "," . }}
{{- end }}
{{- with .Values.tls.cipherSuites }}
ssl.cipher.suites: {{ join "," . }}
{{- end }}
{{- with .Values.saslMechanisms }}
sasl.enabled.mechanisms: {{ join "," . }}
{{- end }}
log.format: json
{{- if .Values.schemaRegistry.enabled }}
schema.registry.tls.addr: :8081
schema.registry.protect.topic: true
{{- end }}
{{- end }}

{{- define "cpnode.config" -}}
{{ mergeOverwrite (include "cpnode.defaultConfig" . | fromYaml) .Values.config | toYaml }}
{{- end }}

{{/*
The present size of an autoscaled StatefulSet, unless the manifest can leave it out without resetting it to 1. It can if Helm
applies on the server, and the field has another owner.
*/}}
{{- define "cpnode.autoscaledReplicas" -}}
{{- $applies := false }}
{{- $shared := false }}
{{- range dig "metadata" "managedFields" list . }}
{{- if eq .manager "helm" }}
{{- $applies = or $applies (eq .operation "Apply") }}
{{- else }}
{{- $shared = or $shared (hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas") }}
{{- end }}
{{- end }}
{{- if not (and $applies $shared) }}{{ dig "spec" "replicas" "" . }}{{ end }}
{{- end }}

{{/* The certificates, as a JSON list. Brokers have their own: that of the nodes would admit them to the raft port. */}}
{{- define "cpnode.certificates" -}}
{{- $name := .Release.Name }}
{{- $domain := print "." (include "cpnode.namespace" .) ".svc" }}
{{- $shared := compact (append .Values.tls.extraNames .Values.external.host) }}
{{- $nodes := concat (list (print "*." $name "-nodes" $domain) (print $name $domain)) $shared }}
{{- $brokers := concat (list (print "*." $name "-brokers" $domain) (print $name "-brokers" $domain)) $shared }}
{{- $node := dict "secret" "tls" "commonName" (print $name "-node") "names" $nodes "client" true }}
{{- $broker := dict "secret" "broker" "commonName" (print $name "-broker") "names" $brokers "client" false }}
{{- $_ := set $node "optionalNames" list }}
{{- if (.Values.tableCatalog).enabled }}{{ $_ := set $node "optionalNames" (list (print $name "-catalog" $domain)) }}{{ end }}
{{- $_ := set $broker "optionalNames" (list (print $name "-bootstrap" $domain)) }}
{{- range $certificate := list $node $broker }}
{{- range concat .names .optionalNames }}
{{- if hasSuffix $domain . }}{{ $_ := set $certificate "optionalNames" (append $certificate.optionalNames (print . ".cluster.local")) }}{{ end }}
{{- end }}
{{- end }}
{{- list $node $broker | toJson }}
{{- end }}

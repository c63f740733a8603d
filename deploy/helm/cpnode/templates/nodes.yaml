{{- $name := .Release.Name }}
{{- $lookup := include "cpnode.zoneLookup" . }}
{{- $affinity := deepCopy (.Values.nodes.affinity | default dict) }}
{{- if .Values.nodes.onePerMachine }}
{{- $rule := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" $name)) }}
{{- $apart := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $affinity "podAntiAffinity" (set $apart $rule (append (get $apart $rule | default list) $term)) }}
{{- end -}}
# Headless service for pod DNS names. Pods need these names to become ready, so unready addresses are published.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ include "cpnode.namespace" $ | quote }}
  labels: {app.kubernetes.io/instance: {{ $name }}, role: node}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: raft, port: 7490}
    - {name: https, port: 7443}
---
# Bootstrap service for clients: routes to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ include "cpnode.namespace" $ | quote }}
spec:
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: https, port: 7443}
    {{- if .Values.nodes.kafka }}
    - {name: kafka, port: 9093}
    {{- if .Values.schemaRegistry.enabled }}
    - {name: schemas, port: 8081}
    {{- end }}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ include "cpnode.namespace" $ | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ include "cpnode.namespace" $ | quote }}
spec:
  replicas: {{ .Values.nodes.replicas }}
  serviceName: {{ $name }}-nodes
  # The cluster forms only once all pods are running.
  podManagementPolicy: Parallel
  # A rolling update would stop a node while another is down. The operator replaces the pods instead.
  updateStrategy: {type: OnDelete}
  minReadySeconds: {{ .Values.minReadySeconds | default 10 }}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/name" $name) .Values.podLabels | toJson }}
      annotations:
        {{- include "cpnode.annotations" . | trim | nindent 8 }}
    spec:
      {{- include "cpnode.pod" . | nindent 6 }}
      serviceAccountName: {{ include "cpnode.serviceAccount" . }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ include "cpnode.grace" . }}
      nodeSelector: {{ toJson .Values.nodes.nodeSelector }}
      tolerations: {{ toJson .Values.nodes.tolerations }}
      {{- with $affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "cpnode.spread" $name | nindent 6 }}
      initContainers:
        {{- if $lookup }}
        {{- include "cpnode.zoneContainer" . | nindent 8 }}
        {{- end }}
        {{- include "cpnode.certificateContainer" (dict "root" . "host" "$(POD).$(DOMAIN)") | nindent 8 }}
      containers:
        - name: cpnode
          args:
            - serve
            {{- include "cpnode.nodeFlags" . | nindent 12 }}
            - --broker.rack=$(ZONE)
            {{- if $lookup }}
            - --broker.rack.file=/run/cpnode/zone
            {{- end }}
          {{- include "cpnode.server" (dict "root" . "size" .Values.nodes) | nindent 10 }}
          ports:
            - {name: raft, containerPort: 7490}
            - {name: https, containerPort: 7443}
            - {name: kafka, containerPort: 9093}
          # Probes present no client certificate, so set tls.client.auth to requested, not required.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 3
            {{- /* A node does not respond while it restores. */}}
            failureThreshold: {{ if .Values.restoreClusterId }}7200{{ else }}300{{ end }}
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - {name: state, mountPath: /var/lib/cpnode}
            {{- if $lookup }}
            - {name: zone, mountPath: /run/cpnode, readOnly: true}
            {{- end }}
            {{- include "cpnode.mounts" . | nindent 12 }}
      volumes:
        {{- if $lookup }}
        {{- include "cpnode.zoneVolumes" . | nindent 8 }}
        {{- end }}
        {{- include "cpnode.nodeVolumes" (dict "root" . "optional" false) | trim | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.nodes.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.nodes.storage }}}

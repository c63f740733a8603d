{{- $name := .Release.Name }}
{{- $pods := list }}
{{- range until (int .Values.nodes.replicas) }}{{ $pods = append $pods (print $name "-" .) }}{{ end }}
{{- $sets := prepend (include "cpnode.pools" . | splitList " ") $name -}}
# The operator fills this Secret and this ConfigMap.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-broker-token
  namespace: {{ include "cpnode.namespace" $ | quote }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-status
  namespace: {{ include "cpnode.namespace" $ | quote }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-operator
  namespace: {{ include "cpnode.namespace" $ | quote }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-operator
  namespace: {{ include "cpnode.namespace" $ | quote }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $sets }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/log], resourceNames: {{ toJson $pods }}, verbs: [get]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-broker-token], verbs: [get, patch]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-status], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-operator
  namespace: {{ include "cpnode.namespace" $ | quote }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-operator}
subjects: [{kind: ServiceAccount, name: {{ $name }}-operator}]
---
# Replaces outdated nodes while the quorum allows it, joins new ones, and rotates the brokers' token. Clients do not depend on it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-operator
  namespace: {{ include "cpnode.namespace" $ | quote }}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}-operator}
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/name" (print $name "-operator")) .Values.podLabels | toJson }}
      annotations: {{ .Values.podAnnotations | default dict | toJson }}
    spec:
      {{- include "cpnode.toolPod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-operator
      containers:
        - name: operator
          args:
            - kubernetes
            - operate
            {{- include "cpnode.releaseFlags" . | nindent 12 }}
          {{- include "cpnode.container" . | nindent 10 }}
          {{- include "cpnode.toolResources" . | nindent 10 }}
          volumeMounts:
            - {name: login, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        - name: login
          projected:
            sources:
              - secret: {name: {{ $name }}-tls, items: [{key: ca.crt, path: ca.crt}]}
              - secret: {name: {{ include "cpnode.passwords" . }}, items: [{key: admin, path: admin}, {key: broker, path: broker}]}

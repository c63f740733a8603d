{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "cpnode.serviceAccount" . }}
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- end }}
{{- if include "cpnode.zoneLookup" . }}
{{- $role := print "cpnode-zone:" (include "cpnode.namespace" .) ":" .Release.Name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: {{ quote $role }}}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: {{ quote $role }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "cpnode.serviceAccount" . }}, namespace: {{ include "cpnode.namespace" . | quote }}}
{{- end }}

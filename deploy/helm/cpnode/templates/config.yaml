apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
data:
  cpnode.yaml: |
    {{- include "cpnode.config" . | nindent 4 }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "cpnode.serviceAccount" . }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- end }}
{{- if not .Values.existingPasswordSecret }}
{{- $present := lookup "v1" "Secret" .Release.Namespace (include "cpnode.passwords" .) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cpnode.passwords" . }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range list "admin" "broker" "metrics" }}
  {{ . }}: {{ dig "data" . (randAlphaNum 32 | b64enc) $present }}
  {{- end }}
{{- end }}

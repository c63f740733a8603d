{{- $file := set (deepCopy .Values.apply.file) "require_login" true }}
{{- range .Values.apply.prune }}
{{- if not (hasKey $file .) }}{{ fail (printf "apply.prune: apply.file has no %s" .) }}{{ end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
{{- $user := dict "name" "cpnode-metrics" "password_file" "chart/metrics" }}
{{- $acl := dict "user" "cpnode-metrics" "allow" (list "describe") "cluster" true }}
{{- $_ := set $file "users" (append ($file.users | default list) $user) }}
{{- $_ := set $file "acls" (append ($file.acls | default list) $acl) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-apply
  namespace: {{ include "cpnode.namespace" $ | quote }}
data:
  apply.yaml: |
    {{- toYaml $file | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-apply
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # It fails until the leader has a new password of the administrator.
  backoffLimit: 8
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      {{- include "cpnode.toolPod" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        - name: apply
          args:
            - apply
            - --file=/etc/cpnode/apply.yaml
            - --endpoints={{ include "cpnode.endpoints" . }}
            - --ca-file=/etc/cpnode/chart/ca.crt
            - --user=cpnode-admin
            - --password-file=/etc/cpnode/chart/admin
            {{- with .Values.apply.prune }}
            - --prune={{ join "," . }}
            - --yes
            {{- end }}
            {{- if .Values.apply.shortenRetention }}
            - --shorten-retention
            {{- end }}
          {{- include "cpnode.container" . | nindent 10 }}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: {{ .Release.Name }}-apply}
              - secret:
                  name: {{ .Release.Name }}-tls
                  items: [{key: ca.crt, path: chart/ca.crt}]
              - secret:
                  name: {{ include "cpnode.passwords" . }}
                  items:
                    - {key: admin, path: chart/admin}
                    {{- if .Values.serviceMonitor.enabled }}
                    - {key: metrics, path: chart/metrics}
                    {{- end }}
              {{- range .Values.apply.secrets }}
              - secret: {name: {{ . }}}
              {{- end }}

# Has Helm wait for the operator, and print what holds a rollout up.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-rollout
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    {{- include "cpnode.jobDeletion" . | nindent 4 }}
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 21600
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "cpnode.hookMetadata" (dict "root" .) | nindent 6 }}
    spec:
      {{- include "cpnode.toolPod" . | nindent 6 }}
      serviceAccountName: {{ .Release.Name }}-operator
      restartPolicy: Never
      containers:
        - name: rollout
          args:
            - kubernetes
            - await
            - --release={{ .Release.Name }}
            {{- range include "cpnode.pools" . | splitList " " }}
            - {{ . }}
            {{- end }}
          {{- include "cpnode.container" . | nindent 10 }}
          {{- include "cpnode.toolResources" . | nindent 10 }}
          volumeMounts:
            - {name: login, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        {{- include "cpnode.loginVolume" (dict "root" . "optional" false) | nindent 8 }}

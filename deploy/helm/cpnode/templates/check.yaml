{{- if not .Values.skipConfigCheck }}
{{- $name := .Release.Name }}
{{- $host := printf "$(POD).%s-brokers.$(NAMESPACE).svc" $name -}}
# The new image validates the new configuration before anything changes. What the release has yet to create is optional here.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-3"
    helm.sh/hook-output-log-policy: hook-failed
    {{- include "cpnode.jobDeletion" . | nindent 4 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "cpnode.hookMetadata" (dict "root" . "own" (dict "cpnode/config" (include "cpnode.config" .))) | nindent 6 }}
    spec:
      {{- include "cpnode.toolPod" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        {{- range $role := list "node" "broker" }}
        {{- if or (eq $role "node") $.Values.brokers.replicas }}
        - name: {{ $role }}
          args:
            - kubernetes
            - check
            - --release={{ $name }}
            - --grace={{ include "cpnode.grace" $ }}s
            {{- if eq $role "node" }}
            {{- include "cpnode.nodeFlags" $ | replace "$(POD)" (print $name "-0") | nindent 12 }}
            {{- /* With the other sources, this upgrade may be what issues a correct certificate. */}}
            {{- if eq $.Values.tls.source "existing" }}
            - --host={{ $name }}-0.$(DOMAIN)
            {{- end }}
            {{- else }}
            - --broker
            - --config=/etc/cpnode/cpnode.yaml
            {{- include "cpnode.listeners" (dict "host" $host "external" $.Values.external) | nindent 12 }}
            {{- end }}
          {{- include "cpnode.container" $ | nindent 10 }}
            - {name: ZONE, value: ""}
            {{- range $variable := deepCopy $.Values.extraEnv }}
            {{- range pick ($variable.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" }}{{ $_ := set . "optional" true }}{{ end }}
            - {{ toJson $variable }}
            {{- end }}
          {{- include "cpnode.toolResources" $ | nindent 10 }}
          volumeMounts:
            {{- include "cpnode.mounts" $ | nindent 12 }}
        {{- end }}
        {{- end }}
      volumes:
        {{- include "cpnode.nodeVolumes" (dict "root" . "optional" true) | trim | nindent 8 }}
{{- end }}

{{- $name := .Release.Name }}
{{- $pools := include "cpnode.pools" . | splitList " " }}
{{- $plan := dict "nodes" .Values.nodes.replicas "storage" .Values.nodes.storage "storageClass" .Values.nodes.storageClass }}
{{- $_ := set $plan "pools" $pools }}
{{- $_ := set $plan "autoscaling" .Values.brokers.autoscaling.enabled }}
{{- $_ := set $plan "passwords" (not .Values.existingPasswordSecret) }}
{{- if eq .Values.tls.source "helm" }}
{{- $_ := set $plan "authorities" (.Values.tls.authorities | default (list "ca")) }}
{{- $_ := set $plan "certificates" (include "cpnode.certificates" . | fromJsonArray) }}
{{- end }}
{{- $secrets := list }}
{{- range $plan.authorities }}{{ $secrets = append $secrets (print $name "-" .) }}{{ end }}
{{- range $plan.certificates }}{{ $secrets = append $secrets (print $name "-" .secret) }}{{ end }}
{{- if $plan.passwords }}{{ $secrets = append $secrets (print $name "-passwords") }}{{ end }}
{{- $claims := list }}
{{- range until (int .Values.nodes.replicas) }}{{ $claims = append $claims (print "state-" $name "-" .) }}{{ end }}
{{- define "cpnode.whilePreparing" -}}
helm.sh/hook: pre-install,pre-upgrade,pre-rollback
helm.sh/hook-weight: "-2"
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}
# These permissions exist only while the hook runs.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-prepare
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    {{- include "cpnode.whilePreparing" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-prepare
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    {{- include "cpnode.whilePreparing" . | nindent 4 }}
rules:
  {{- /* An empty list of names would mean all Secrets. */}}
  {{- if $secrets }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, patch]}
  {{- end }}
  {{- /* The image of 0.8.0, to which a release can roll back, reads the ConfigMap. */}}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ toJson $claims }}, verbs: [get, patch]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get, delete]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: {{ toJson $pools }}, verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-prepare
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    {{- include "cpnode.whilePreparing" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-prepare}
subjects: [{kind: ServiceAccount, name: {{ $name }}-prepare}]
---
# Rejects harmful changes, generates the Secrets that do not exist, and makes the changes that Helm cannot apply.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-prepare
  namespace: {{ include "cpnode.namespace" $ | quote }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    {{- include "cpnode.jobDeletion" . | nindent 4 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      {{- include "cpnode.hookMetadata" (dict "root" .) | nindent 6 }}
    spec:
      {{- include "cpnode.toolPod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-prepare
      restartPolicy: Never
      containers:
        - name: prepare
          args:
            - kubernetes
            - prepare
            {{- include "cpnode.releaseFlags" . | nindent 12 }}
            - {{ toJson $plan | quote }}
          {{- include "cpnode.container" . | nindent 10 }}
          {{- include "cpnode.toolResources" . | nindent 10 }}
          volumeMounts:
            - {name: login, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        {{- include "cpnode.loginVolume" (dict "root" . "optional" true) | nindent 8 }}

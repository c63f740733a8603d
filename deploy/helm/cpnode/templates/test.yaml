{{- /* Only a real cluster reports its kinds. So helm template omits this pod, which kubectl apply would otherwise start. */}}
{{- if .Capabilities.APIVersions.Has "v1/Pod" }}
{{- $test := .Values.test | default dict }}
{{- $memoryMiB := $test.memoryMiB | default 3072 }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
# helm test runs the acceptance test with the nodes' identity and object store. It is a Pod, because helm test --logs ignores Jobs.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  namespace: {{ include "cpnode.namespace" $ | quote }}
  {{- include "cpnode.hookMetadata" (dict "root" . "own" (set $hook "cpnode/config" (include "cpnode.config" .))) | nindent 2 }}
spec:
  {{- include "cpnode.toolPod" . | nindent 2 }}
  serviceAccountName: {{ include "cpnode.serviceAccount" . }}
  automountServiceAccountToken: false
  restartPolicy: Never
  # The test ends within ten minutes. After SIGTERM, it takes up to two minutes to delete its objects.
  activeDeadlineSeconds: 720
  terminationGracePeriodSeconds: 150
  containers:
    - name: test
      args:
        - store
        - check
        - --acceptance
        - --config=/etc/cpnode/cpnode.yaml
        - --output=json
        {{- with $test.copyUrl }}
        - {{ print "--copy=" . | quote }}
        {{- end }}
        {{- with $test.copyConfig }}
        - {{ print "--copy-config=" . | quote }}
        {{- end }}
      {{- include "cpnode.container" . | nindent 6 }}
        - {name: ZONE, value: ""}
        - {name: TMPDIR, value: /var/lib/cpnode}
        {{- /* The test and its three nodes each inherit this limit. */}}
        - {name: GOMEMLIMIT, value: {{ div $memoryMiB 5 }}MiB}
        {{- range .Values.extraEnv }}
        {{- if not (has .name (list "TMPDIR" "GOMEMLIMIT")) }}
        - {{ toJson . }}
        {{- end }}
        {{- end }}
      resources:
        requests: {cpu: {{ quote .Values.nodes.cpu }}, memory: {{ $memoryMiB }}Mi}
        limits: {memory: {{ $memoryMiB }}Mi{{ include "cpnode.cpuLimit" .Values.nodes.cpuLimit }}}
      volumeMounts:
        - {name: state, mountPath: /var/lib/cpnode}
        {{- include "cpnode.mounts" . | nindent 8 }}
  # The pod gets no volume, certificate or password of the cluster.
  volumes:
    - {name: state, emptyDir: {}}
    {{- include "cpnode.volumes" (dict "root" . "optional" false) | trim | nindent 4 }}
{{- end }}

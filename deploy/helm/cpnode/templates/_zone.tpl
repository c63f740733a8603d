{{/*
Is empty unless pods ask the API server for their zone. From 1.35 on, Kubernetes copies it to a label of the pod. An upgrade
does not turn this on by itself, because whoever runs it may not be allowed to create a ClusterRole.
*/}}
{{- define "cpnode.zoneLookup" -}}
{{- if kindIs "bool" .Values.zoneLookup }}
{{- ternary "true" "" .Values.zoneLookup }}
{{- else if semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version }}
{{- $nodes := lookup "apps/v1" "StatefulSet" (include "cpnode.namespace" .) .Release.Name }}
{{- if not $nodes }}true{{ end }}
{{- range dig "spec" "template" "spec" "initContainers" list $nodes }}
{{- if eq .name "zone" }}true{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "cpnode.zoneContainer" -}}
- name: zone
  args: [kubernetes, zone, $(MACHINE), /run/cpnode/zone]
  {{- include "cpnode.container" . | nindent 2 }}
    - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  {{- include "cpnode.toolResources" . | nindent 2 }}
  volumeMounts:
    - {name: zone, mountPath: /run/cpnode}
    - {name: zone-lookup, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
{{- end }}

{{/* Only the init container gets a token for the API server. */}}
{{- define "cpnode.zoneVolumes" -}}
- {name: zone, emptyDir: {}}
- name: zone-lookup
  projected:
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - configMap: {name: kube-root-ca.crt}
      - downwardAPI:
          items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
{{- end }}

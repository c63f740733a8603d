{{- $name := .Release.Name }}
{{- $domain := print "." .Release.Namespace ".svc" }}
{{- $shared := compact (append .Values.tls.extraNames .Values.external.host) }}
{{- /* Brokers have a certificate of their own: that of the nodes would admit them to the raft port. */}}
{{- $node := dict "secret" "tls" "role" "node" "names" (list (print "*." $name "-nodes" $domain) (print $name $domain)) }}
{{- $pool := print $name "-brokers" $domain }}
{{- $broker := dict "secret" "broker" "role" "broker" "names" (list (print "*." $pool) $pool) }}

{{- if eq .Values.tls.source "cert-manager" }}
{{- $_ := required "tls.issuerRef.name: is required with cert-manager" .Values.tls.issuerRef.name }}
{{- range list $node $broker }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ .role }}
spec:
  secretName: {{ $name }}-{{ .secret }}
  commonName: {{ $name }}-{{ .role }}
  dnsNames: {{ concat .names $shared | toJson }}
  usages: [digital signature, server auth{{ if eq .role "node" }}, client auth{{ end }}]
  privateKey: {algorithm: ECDSA}
  issuerRef: {{ toJson $.Values.tls.issuerRef }}
{{- end }}

{{- else if eq .Values.tls.source "helm" }}
{{- $ca := dict }}
{{- with lookup "v1" "Secret" .Release.Namespace (print $name "-ca") }}
{{- $ca = buildCustomCert (index .data "tls.crt") (index .data "tls.key") }}
{{- else }}
{{- if lookup "v1" "Secret" .Release.Namespace (print $name "-tls") }}
{{- fail (printf "the Secret %s-tls is from another CA: set tls.source=existing to keep it" $name) }}
{{- end }}
{{- $ca = genCA (print $name "-ca") 3650 }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca
  annotations: {helm.sh/resource-policy: keep}
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
{{- range list $node $broker }}
{{- $names := concat .names $shared }}
{{- $checksum := toJson $names | sha256sum }}
{{- $present := lookup "v1" "Secret" $.Release.Namespace (print $name "-" .secret) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-{{ .secret }}
  annotations: {checksum/names: {{ $checksum }}}
data:
  {{- if eq $checksum (dig "metadata" "annotations" "checksum/names" "" $present) }}
  {{- toYaml $present.data | nindent 2 }}
  {{- else }}
  {{- $cert := genSignedCert (print $name "-" .role) nil $names 3650 $ca }}
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $cert.Cert }}
  tls.key: {{ b64enc $cert.Key }}
  {{- end }}
{{- end }}
{{- end }}

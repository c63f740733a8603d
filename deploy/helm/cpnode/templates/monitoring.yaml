{{- $namespace := include "cpnode.namespace" . }}
{{- $name := .Release.Name }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-metrics
  namespace: {{ include "cpnode.namespace" $ | quote }}
data:
  user: {{ b64enc "cpnode-metrics" }}
{{- range $role, $service := dict "node" $name "broker" (print $name "-brokers") }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $service }}
  namespace: {{ include "cpnode.namespace" $ | quote }}
  labels: {{ toJson $.Values.serviceMonitor.labels }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/instance: {{ $name }}, role: {{ $role }}}
  {{- if eq $role "broker" }}
  targetLabels: [role]
  {{- end }}
  endpoints:
    - port: https
      scheme: https
      interval: 15s
      tlsConfig:
        serverName: {{ $service }}.{{ $namespace }}.svc
        ca:
          secret: {name: {{ $name }}-tls, key: ca.crt}
      basicAuth:
        username: {name: {{ $name }}-metrics, key: user}
        password: {name: {{ include "cpnode.passwords" $ }}, key: metrics}
      # The rules and the dashboard expect one job for each cluster, with cpnode in its name.
      relabelings:
        - {action: replace, targetLabel: job, replacement: cpnode/{{ $namespace }}/{{ $name }}}
{{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ include "cpnode.namespace" $ | quote }}
  labels: {{ toJson .Values.prometheusRule.labels }}
spec:
  {{- .Files.Get "rules.yml" | nindent 2 }}
{{- end }}

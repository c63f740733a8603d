{{- /* These repeat what the hooks do, so that --no-hooks does no harm. helm template finds nothing here, and renders nothing. */}}
{{- $name := .Release.Name }}
{{- $namespace := include "cpnode.namespace" . }}

{{- $running := lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "replicas" 0 | int }}
{{- $members := lookup "v1" "ConfigMap" $namespace (print $name "-status") | dig "data" "members" "" | splitList "," | compact }}
{{- range untilStep (int .Values.nodes.replicas) $running 1 }}
{{- $node := print $name "-" . }}
{{- if or (not $members) (has $node $members) }}
{{- $remove := printf "kubectl -n %s exec %s-0 -- cpnode cluster remove NAME --yes --data-dir /var/lib/cpnode/data" $namespace $name }}
{{- $advice := ternary (printf "first remove each surplus node with `%s`" $remove) "first upgrade without this change" (gt (len $members) 0) }}
{{- fail (printf "nodes.replicas: %v would stop the member %s: %s" $.Values.nodes.replicas $node $advice) }}
{{- end }}
{{- end }}

{{- if and (not $running) (lookup "v1" "PersistentVolumeClaim" $namespace (print "state-" $name "-0")) }}
{{- $claim := print "state-" $name "-" .Values.nodes.replicas }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace $claim }}
{{- $advice := "install with as many nodes as before, or delete the claims of nodes that were removed from the cluster" }}
{{- fail (printf "nodes.replicas: %v would leave the volume claim %s without a pod: %s" .Values.nodes.replicas $claim $advice) }}
{{- end }}
{{- end }}

{{- /* Without these Secrets no replaced pod starts. The check mounts them as optional, because an install may create them. */}}
{{- if and $running (not .Values.skipConfigCheck) }}
{{- $needed := concat .Values.extraSecrets (list .Values.objectStore.existingSecret .Values.existingPasswordSecret) }}
{{- range .Values.extraEnv }}
{{- $reference := dig "valueFrom" "secretKeyRef" dict . }}
{{- if not $reference.optional }}{{ $needed = append $needed $reference.name }}{{ end }}
{{- end }}
{{- range compact $needed }}
{{- if not (lookup "v1" "Secret" $namespace .) }}
{{- fail (printf "the Secret %s does not exist: create it, or set skipConfigCheck=true if this upgrade does" .) }}
{{- end }}
{{- end }}
{{- end }}

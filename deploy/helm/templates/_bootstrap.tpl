{{/*
The bootstrap mode. Without the value, it is auto only while Helm can see that no cluster exists yet,
because scripts wait for a first installation to create its cluster by itself.

clientTLSSecret implies manual, because no chart had that value and bootstrapped by itself.
*/}}
{{- define "spoolraft.bootstrap" -}}
{{- if or .Values.bootstrap .Values.clientTLSSecret .Values.maintenance }}
  {{- .Values.bootstrap | default "manual" }}
{{- else }}
  {{- $name := include "spoolraft.name" . }}
  {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $settings := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-size") }}
  {{- $installed := $set }}
  {{- if and $settings (not $set) }}
    {{- /* The ConfigMap outlives "helm uninstall", but the cluster does so only with its volumes. */}}
    {{- $installed = lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $name "-0") }}
  {{- end }}
  {{- $starting := and (eq (dig "data" "bootstrap" "" $settings) "auto") (not (dig "status" "readyReplicas" 0 $set)) }}
  {{- /* Even an empty list is true, except under "helm template". Helm itself needs the right to list secrets. */}}
  {{- $canSee := or $set (lookup "v1" "Secret" .Release.Namespace "") }}
  {{- if or (not $canSee) (and $installed (not $starting)) }}manual{{ else }}auto{{ end }}
{{- end }}
{{- end }}

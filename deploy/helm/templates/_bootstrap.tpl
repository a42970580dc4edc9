{{/*
The bootstrap mode. Without the value, a first installation creates its cluster by itself, because
scripts wait for that, and the mode becomes manual once Helm finds that the cluster exists.

clientTLSSecret implies manual. No chart had that value and bootstrapped by itself, and it is the
only sign of such an installation under "helm template", where lookups find nothing.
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
  {{- if and $installed (not $starting) }}manual{{ else }}auto{{ end }}
{{- end }}
{{- end }}

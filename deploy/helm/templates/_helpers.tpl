{{/*
"helm upgrade --reuse-values" ignores this chart's values.yaml, so the templates must work without
any value that an earlier chart lacked.
*/}}

{{/* The name of the cluster. A dependency that already runs under the release's name keeps it, and so its volumes. */}}
{{- define "spoolraft.name" -}}
{{- if not .clusterName }}
  {{- $name := .Release.Name }}
  {{- if .Values.fullnameOverride }}
    {{- $name = .Values.fullnameOverride }}
  {{- else if and (contains "/charts/" .Template.BasePath) (not (and (eq .Chart.Name "spoolraft") (contains "spoolraft" $name))) }}
    {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
    {{- $owner := dig "metadata" "annotations" "spoolraft/chart" .Chart.Name $live }}
    {{- if or (ne (dig "spec" "serviceName" "" $live) (print $name "-nodes")) (ne $owner .Chart.Name) }}
      {{- $name = print $name "-" (kebabcase .Chart.Name) }}
    {{- end }}
  {{- end }}
  {{- $_ := set . "clusterName" $name }}
{{- end }}
{{- .clusterName }}
{{- end }}

{{/* A StatefulSet's selector cannot change, so this must remain its only label. */}}
{{- define "spoolraft.labels" -}}
{app.kubernetes.io/name: {{ include "spoolraft.name" . }}}
{{- end }}

{{- define "spoolraft.image" -}}
{{- if or (not (regexMatch ":[^/:]+$" .Values.image)) (hasSuffix ":latest" .Values.image) }}
{{- fail "set image to your image with a fixed tag or a digest, such as registry.example.com/spoolraft:2" }}
{{- end }}
{{- .Values.image | quote }}
{{- end }}

{{- define "spoolraft.scheme" -}}
{{ ternary "https" "http" .Values.clientTLS }}
{{- end }}

{{- define "spoolraft.port" -}}
{{ ternary 8443 8080 .Values.clientTLS }}
{{- end }}

{{- define "spoolraft.podSecurity" -}}
{{ with .Values.podSecurityContext }}{{ toYaml . }}{{ else -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- end }}

{{- define "spoolraft.containerSecurity" -}}
{{ with .Values.securityContext }}{{ toYaml . }}{{ else -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}
{{- end }}

{{/*
"helm upgrade --reuse-values" ignores this chart's values.yaml, so the templates must work without
any value that an earlier chart lacked.
*/}}

{{/*
The name of the cluster and its volumes. It is the release's name, unless a parent chart uses that for
its own resources. A cluster that Helm can look up keeps its name in any case.
*/}}
{{- define "spoolraft.name" -}}
{{- if not .clusterName }}
  {{- $name := .Values.fullnameOverride | default .Release.Name }}
  {{- if and (not .Values.fullnameOverride) (contains "/charts/" .Template.BasePath) }}
    {{- $distinct := print $name "-spoolraft" }}
    {{- if eq (include "spoolraft.parentName" .) $name }}
      {{- $name = $distinct }}
    {{- end }}
    {{- range list $distinct .Release.Name }}
      {{- if eq (dig "spec" "serviceName" "" (lookup "apps/v1" "StatefulSet" $.Release.Namespace .)) (print . "-nodes") }}
        {{- $name = . }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $_ := set . "clusterName" $name }}
{{- end }}
{{- .clusterName }}
{{- end }}

{{/*
The name of the parent's resources, if it has the conventional template PARENT.fullname and the release
is named after it. An empty definition replaces no template, and only stands in for a missing one.
*/}}
{{- define "spoolraft.parentName" -}}
{{- $parent := first (splitList "/" .Template.BasePath) }}
{{- if and (contains $parent .Release.Name) (ne $parent "spoolraft") }}
  {{- $scope := dict "Chart" (dict "Name" $parent) "Release" .Release "Template" .Template "Values" (pick .Values "global") }}
  {{- tpl (printf "{{ block %q . }}{{ end }}" (print $parent ".fullname")) $scope }}
{{- end }}
{{- end }}

{{/* A StatefulSet's selector cannot change, so this must remain its only label. */}}
{{- define "spoolraft.labels" -}}
{app.kubernetes.io/name: {{ include "spoolraft.name" . }}}
{{- end }}

{{/* The namespace of a resource. The default one is left out, so that kubernetes.yaml fits any namespace. */}}
{{- define "spoolraft.namespace" -}}
{{- if ne .Release.Namespace "default" }}
  namespace: {{ quote .Release.Namespace }}
{{- end }}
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

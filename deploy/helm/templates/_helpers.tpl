{{/* A StatefulSet's selector cannot change, so this must remain its only label. */}}
{{- define "spoolraft.labels" -}}
{app.kubernetes.io/name: {{ .Release.Name }}}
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
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "spoolraft.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

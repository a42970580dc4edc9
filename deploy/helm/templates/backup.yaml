{{- define "spoolraft.backupClient" -}}
{{- $name := include "spoolraft.name" . -}}
image: {{ include "spoolraft.image" . }}
env:
  - {name: SPOOLER_API, value: "{{ include "spoolraft.scheme" . }}://{{ .Values.clientTLSAddress | default (print $name ":" (include "spoolraft.port" .)) }}"}
  - name: SPOOLER_KEY
    valueFrom: {secretKeyRef: {name: {{ $name }}-backup, key: SPOOLER_KEY}}
  {{- $hasDefaultSchedule := eq .Values.backup.schedule "0 */6 * * *" }}
  {{- with .Values.backup.every | default (ternary "6h" "" $hasDefaultSchedule) }}
  - {name: SPOOLER_BACKUP_EVERY, value: {{ quote . }}}
  {{- end }}
  {{- if and .Values.clientTLS (not .Values.clientTLSPublicCA) }}
  - {name: SSL_CERT_FILE, value: /etc/spoolraft/ca.crt}
  {{- end }}
volumeMounts:
  - {name: scratch, mountPath: /backup}
  {{- if and .Values.clientTLS (not .Values.clientTLSPublicCA) }}
  - {name: ca, mountPath: /etc/spoolraft, readOnly: true}
  {{- end }}
resources: {{ toJson (.Values.backup.resources | default dict) }}
securityContext:
  {{- include "spoolraft.containerSecurity" . | nindent 2 }}
{{- end }}

{{- if .Values.backup.to }}
{{- $name := include "spoolraft.name" . }}
# Each of the three containers runs only if the one before it has succeeded. A backup that
# lacks damaged payloads is uploaded, and the last container then fails the job.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- /* The name of a CronJob has at most 52 characters. */}}
  name: {{ if le (len $name) 45 }}{{ $name }}{{ else }}{{ trunc 37 $name }}{{ sha256sum $name | trunc 8 }}{{ end }}-backup
  {{- include "spoolraft.namespace" . }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  suspend: {{ .Values.maintenance }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      podFailurePolicy: # Once a backup is uploaded, a retry would only upload another copy.
        rules:
          - {action: FailJob, onExitCodes: {containerName: confirm, operator: NotIn, values: [0]}}
      activeDeadlineSeconds: 18000 # A backup that hangs must not keep the next one from starting.
      template:
        metadata:
          labels: {{ merge (dict "app.kubernetes.io/name" (print $name "-backup")) (.Values.backup.podLabels | default dict) | toJson }}
          annotations: {{ toJson (.Values.backup.podAnnotations | default dict) }}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          serviceAccountName: {{ quote .Values.backup.serviceAccountName }}
          automountServiceAccountToken: false
          imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
          nodeSelector: {{ toJson (.Values.nodeSelector | default dict) }}
          tolerations: {{ toJson (.Values.tolerations | default list) }}
          securityContext:
            {{- include "spoolraft.podSecurity" . | nindent 12 }}
          initContainers:
            - name: backup
              args: [backup, /backup, --allow-missing-payloads]
              {{- include "spoolraft.backupClient" . | nindent 14 }}
            - name: upload
              image: {{ quote .Values.backup.image }}
              args: [copy, /backup, {{ quote .Values.backup.to }}]
              envFrom:
                - secretRef: {name: {{ $name }}-backup}
              volumeMounts:
                - {name: scratch, mountPath: /backup, readOnly: true}
              resources: {{ toJson (.Values.backup.resources | default dict) }}
              securityContext:
                {{- include "spoolraft.containerSecurity" . | nindent 16 }}
          containers:
            - name: confirm
              args: [backup, confirm, /backup]
              {{- include "spoolraft.backupClient" . | nindent 14 }}
          volumes:
            - name: scratch
              emptyDir: {sizeLimit: {{ .Values.backup.scratchSize }}}
            {{- if and .Values.clientTLS (not .Values.clientTLSPublicCA) }}
            - name: ca
              secret:
                secretName: {{ .Values.clientTLSSecret | default $name }}
                items: [{key: ca.crt, path: ca.crt}]
            {{- end }}
{{- end }}

{{- define "spoolraft.backupClient" -}}
image: {{ include "spoolraft.image" . }}
env:
  - {name: SPOOLER_API, value: "{{ include "spoolraft.scheme" . }}://{{ .Release.Name }}:{{ include "spoolraft.port" . }}"}
  - name: SPOOLER_KEY
    valueFrom: {secretKeyRef: {name: {{ .Release.Name }}-backup, key: SPOOLER_KEY}}
  {{- if .Values.clientTLS }}
  - {name: SSL_CERT_FILE, value: /etc/spoolraft/ca.crt}
  {{- end }}
volumeMounts:
  - {name: scratch, mountPath: /backup}
  {{- if .Values.clientTLS }}
  - {name: ca, mountPath: /etc/spoolraft, readOnly: true}
  {{- end }}
securityContext:
  {{- include "spoolraft.containerSecurity" . | nindent 2 }}
{{- end }}

{{- if .Values.backup.to }}
# Each of the three containers runs only if the one before it has succeeded. A backup that
# lacks damaged payloads is uploaded, and the last container then fails the job.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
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
          labels: {app.kubernetes.io/name: {{ .Release.Name }}-backup}
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          serviceAccountName: {{ quote .Values.backup.serviceAccountName }}
          automountServiceAccountToken: false
          imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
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
                - secretRef: {name: {{ .Release.Name }}-backup}
              volumeMounts:
                - {name: scratch, mountPath: /backup, readOnly: true}
              securityContext:
                {{- include "spoolraft.containerSecurity" . | nindent 16 }}
          containers:
            - name: confirm
              args: [backup, confirm, /backup]
              {{- include "spoolraft.backupClient" . | nindent 14 }}
          volumes:
            - name: scratch
              emptyDir: {sizeLimit: {{ .Values.backup.scratchSize }}}
            {{- if .Values.clientTLS }}
            - name: ca
              secret:
                secretName: {{ .Release.Name }}
                items: [{key: ca.crt, path: ca.crt}]
            {{- end }}
{{- end }}

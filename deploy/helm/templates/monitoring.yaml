{{- if .Values.monitoring.scrape }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {{ include "spoolraft.labels" . }}
  podMetricsEndpoints:
    - port: http
      scheme: {{ include "spoolraft.scheme" . }}
      {{- if .Values.clientTLS }}
      tlsConfig:
        serverName: {{ .Release.Name }}
        ca:
          secret: {name: {{ .Release.Name }}, key: ca.crt}
      {{- end }}
      relabelings:
        # The alerts need one job per cluster, with a name that starts with spoolraft.
        - {action: replace, targetLabel: job, replacement: spoolraft/{{ .Release.Namespace }}/{{ .Release.Name }}}
        # A pod's name survives a restart, and its address does not.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}

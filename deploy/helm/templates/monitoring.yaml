{{- $name := include "spoolraft.name" . -}}
{{- if .Values.monitoring.scrape }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  {{- include "spoolraft.namespace" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {{ include "spoolraft.labels" . }}
  podMetricsEndpoints:
    - port: http
      scheme: {{ include "spoolraft.scheme" . }}
      {{- if .Values.clientTLS }}
      tlsConfig:
        serverName: {{ .Values.clientTLSAddress | default $name | splitList ":" | first }}
        {{- if not .Values.clientTLSPublicCA }}
        ca:
          secret: {name: {{ .Values.clientTLSSecret | default $name }}, key: ca.crt}
        {{- end }}
      {{- end }}
      relabelings:
        # The alerts need one job per cluster, with a name that starts with spoolraft.
        - {action: replace, targetLabel: job, replacement: spoolraft/{{ .Release.Namespace }}/{{ $name }}}
        # A pod's name survives a restart, and its address does not.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
# The common alerts notice only a cluster that had a target within the last day.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}-missing
  {{- include "spoolraft.namespace" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  groups:
    - name: spoolraft-missing
      rules:
        - alert: SpoolraftClusterMissing
          expr: absent_over_time(up{job="spoolraft/{{ .Release.Namespace }}/{{ $name }}"}[1d])
          for: 15m
          labels: {severity: critical}
          annotations:
            summary: Prometheus finds no node of spoolraft/{{ .Release.Namespace }}/{{ $name }}
            description: No pod has an address, or Prometheus does not select the PodMonitor. Check the pods' events and monitoring.labels.
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "spoolraft.namespace" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "alerts.yml" | nindent 2 }}
{{- end }}

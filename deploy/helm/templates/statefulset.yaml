{{- $name := include "spoolraft.name" . }}
{{- $pod := include "spoolraft.pod" . }}
{{- $checksum := fromYaml $pod | toJson | sha256sum | trunc 16 }}
{{- include "spoolraft.check" (dict "Values" .Values "namespace" .Release.Namespace "name" $name "checksum" $checksum) -}}
# Only nodes without data need these settings, so a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-size
  {{- include "spoolraft.namespace" . }}
  # It tells a later installation that the volumes may hold a cluster.
  annotations: {helm.sh/resource-policy: keep}
data:
  # This must equal the number of replicas.
  nodes: "{{ .Values.replicas }}"
  # With manual, empty pods wait for "spoolraft cluster bootstrap". With auto, they create a cluster.
  bootstrap: {{ include "spoolraft.bootstrap" . }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "spoolraft.namespace" . }}
  labels: {{ include "spoolraft.labels" . }}
  annotations: {spoolraft/pod-checksum: {{ quote $checksum }}}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # No node becomes ready alone. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ dig "minReadySeconds" 90 (pick .Values "minReadySeconds") | int }}
  updateStrategy:
    {{- if .Values.maintenance }}
    type: OnDelete
    {{- else }}
    type: RollingUpdate
    rollingUpdate: {partition: {{ .Values.partition }}}
    {{- end }}
  selector:
    matchLabels: {{ include "spoolraft.labels" . }}
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}

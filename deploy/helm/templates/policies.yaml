{{- $name := include "spoolraft.name" . -}}
{{- if dig "enabled" true .Values.networkPolicy -}}
# Only nodes can reach the peer and gossip ports. Egress allows only other nodes and DNS, so
# add channel backends, Kafka, Redis and the trace collector if you use them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "spoolraft.namespace" . }}
spec:
  podSelector:
    matchLabels: {{ include "spoolraft.labels" . }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {port: http}
        - {port: sqs}
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}-backup}
        {{- if $.Values.monitoring.scrape }}
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: {{ $.Values.monitoring.namespace | default "monitoring" | quote }}}
          podSelector:
            matchLabels: {app.kubernetes.io/name: prometheus}
        {{- end }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - from:
        - podSelector:
            matchLabels: {{ include "spoolraft.labels" . }}
      ports:
        - {port: peer}
        - {port: gossip}
        - {port: gossip-udp, protocol: UDP}
  egress:
    - to:
        - podSelector:
            matchLabels: {{ include "spoolraft.labels" . }}
      ports:
        - {port: peer}
        - {port: gossip}
        - {port: gossip-udp, protocol: UDP}
    - ports:
        - {port: 53}
        - {port: 53, protocol: UDP}
    - to: # OpenShift's DNS pods listen on another port, which is the one that a policy sees.
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: openshift-dns}
      ports:
        - {port: 5353}
        - {port: 5353, protocol: UDP}
    {{- with .Values.networkPolicy.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
---
{{- end }}
# A drain waits until the cluster can tolerate the loss of another node.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "spoolraft.namespace" . }}
spec:
  maxUnavailable: 1
  # Without a quorum no pod is ready, and the default policy would block every drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ include "spoolraft.labels" . }}

{{- $name := include "spoolraft.name" . -}}
# Clients connect to this service, which routes to ready nodes only.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "spoolraft.namespace" . }}
  labels: {{ include "spoolraft.labels" . }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  selector: {{ include "spoolraft.labels" . }}
  ports:
    - {name: {{ include "spoolraft.scheme" . }}, port: {{ include "spoolraft.port" . }}, targetPort: http}
    - {name: sqs, port: 9324, targetPort: sqs} # used if SPOOLRAFT_SQS is set
---
# Nodes discover each other through this service before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "spoolraft.namespace" . }}
  labels: {{ include "spoolraft.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "spoolraft.labels" . }}
  ports:
    - {name: peer, port: 7000}
    - {name: gossip, port: 7946}
    - {name: gossip-udp, port: 7946, protocol: UDP}
---
# A deleted pod learns from this service how many other pods will keep running.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  {{- include "spoolraft.namespace" . }}
  labels: {{ include "spoolraft.labels" . }}
spec:
  clusterIP: None
  selector: {{ include "spoolraft.labels" . }}
  ports:
    - {name: peer, port: 7000}

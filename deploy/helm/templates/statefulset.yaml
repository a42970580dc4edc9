{{- $name := .Release.Name }}
{{- $pods := list }}
{{- $join := list }}
{{- range until (int .Values.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- $join = append $join (printf "%s-%d.%s-nodes:7946" $name . $name) }}
{{- end }}
{{- $scheme := include "spoolraft.scheme" . | upper -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ include "spoolraft.labels" . }}
spec:
  serviceName: {{ $name }}-nodes
  # At bootstrap this must equal SPOOLRAFT_EXPECT, and SPOOLRAFT_JOIN must list every pod.
  # Otherwise the cluster may never form.
  replicas: {{ .Values.replicas }}
  # No node becomes ready alone. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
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
    metadata:
      labels: {{ include "spoolraft.labels" . }}
    spec:
      # Service links would add SPOOLRAFT_ variables, which the node reads as settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # A graceful shutdown waits for channel deliveries. Allow 65 s more than the longest timeout_ms.
      terminationGracePeriodSeconds: {{ .Values.stopSeconds }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      securityContext:
        {{- include "spoolraft.podSecurity" . | nindent 8 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{ include "spoolraft.labels" . }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{ include "spoolraft.labels" . }}
      containers:
        - name: spoolraft
          image: {{ include "spoolraft.image" . }}
          args: [{{ ternary "idle" "serve" .Values.maintenance }}]
          env:
            - name: SPOOLRAFT_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SPOOLRAFT_ADVERTISE
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: SPOOLRAFT_JOIN
              value: {{ join "," $join }}
            - {name: SPOOLRAFT_EXPECT, value: "{{ .Values.replicas }}"}
            - {name: SPOOLRAFT_DATA, value: {{ .Values.dataDirectory }}}
            - {name: SPOOLRAFT_KEYS, value: /etc/spoolraft/keys}
            - {name: SPOOLRAFT_GOSSIP_KEYS, value: /etc/spoolraft/gossip.keys}
            - {name: SPOOLRAFT_PEER_TLS, value: /etc/spoolraft-tls}
            {{- if not .Values.issuer.name }}
            - {name: SPOOLRAFT_PEER_CERTS, value: /etc/spoolraft-certs/$(SPOOLRAFT_NODE_ID)}
            {{- end }}
            {{- if .Values.clientTLS }}
            - {name: SPOOLRAFT_TLS, value: /etc/spoolraft-tls}
            {{- end }}
            {{- if .Values.sqs }}
            - {name: SPOOLRAFT_SQS, value: ":9324"}
            - {name: SPOOLRAFT_SQS_KEYS, value: /etc/spoolraft/sqs.keys}
            {{- end }}
            # These quotas apply at bootstrap only; change them later with "spoolraft spool update".
            - {name: SPOOLRAFT_MAX_MESSAGES, value: "{{ int64 .Values.quotas.messages }}"}
            - {name: SPOOLRAFT_MAX_DATA_BYTES, value: "{{ int64 .Values.quotas.dataBytes }}"}
            - {name: SPOOLRAFT_MAX_DEDUP_KEYS, value: "{{ int64 .Values.quotas.dedupKeys }}"}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ include "spoolraft.port" . }}}
            - {name: sqs, containerPort: 9324}
            - {name: peer, containerPort: 7000}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          {{- if not .Values.maintenance }}
          # A node loads its snapshot before it responds, which is slow with a large backlog.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          {{- end }}
          # A node is ready once it serves and votes, and a rolling update waits for that.
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          # The node keeps serving until the service has stopped routing to it.
          lifecycle:
            preStop: {sleep: {seconds: 5}}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "spoolraft.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/spoolraft, readOnly: true}
            {{- if .Values.issuer.name }}
            - {name: certificates, mountPath: /etc/spoolraft-tls, readOnly: true}
            {{- else }}
            # Each pod mounts only its own private key. Kubernetes never updates such a mount,
            # so the node reads its certificate from a second volume, which has no keys.
            - {name: certificates, mountPath: /etc/spoolraft-tls, subPathExpr: $(SPOOLRAFT_NODE_ID), readOnly: true}
            - {name: public-certificates, mountPath: /etc/spoolraft-certs, readOnly: true}
            {{- end }}
      volumes:
        - name: secrets
          secret: {secretName: {{ $name }}, defaultMode: 0440}
        - name: certificates
          {{- if .Values.issuer.name }}
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: {{ quote .Values.issuer.name }}
              csi.cert-manager.io/issuer-kind: {{ quote .Values.issuer.kind }}
              csi.cert-manager.io/dns-names: ${POD_NAME},{{ $name }},{{ $name }}.${POD_NAMESPACE}.svc,localhost
              csi.cert-manager.io/key-usages: digital signature,key encipherment,server auth,client auth
              csi.cert-manager.io/fs-group: "65532"
          {{- else }}
          projected:
            defaultMode: 0440
            sources:
              {{- range $pods }}
              - secret:
                  name: {{ . }}
                  items:
                    - {key: tls.crt, path: {{ . }}/tls.crt}
                    - {key: tls.key, path: {{ . }}/tls.key}
                    - {key: ca.crt, path: {{ . }}/ca.crt}
              {{- end }}
        - name: public-certificates
          projected:
            sources:
              {{- range $pods }}
              - secret:
                  name: {{ . }}
                  items:
                    - {key: tls.crt, path: {{ . }}/tls.crt}
                    - {key: ca.crt, path: {{ . }}/ca.crt}
              {{- end }}
          {{- end }}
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

{{/* The pod template. It must not depend on replicas, or scaling would restart every pod. */}}
{{- define "spoolraft.pod" -}}
{{- $name := include "spoolraft.name" . }}
{{- $scheme := include "spoolraft.scheme" . | upper }}
{{- $hold := ternary 0 (.Values.holdSeconds | default 86400 | int) .Values.maintenance }}
{{- $ownClientKey := and .Values.clientTLS (or .Values.clientTLSSecret .Values.issuer.name) }}
{{- /* Declarations travel in the pod. In a ConfigMap, a mistake would reach all pods at once, and none could restart. */}}
{{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
{{- $files := list }}
{{- range $suffix, $declared := dict ".yaml" .Values.queues ".topic.yaml" .Values.topics ".schedule.yaml" .Values.schedules }}
  {{- range $stem, $settings := $declared }}
    {{- if and (eq $suffix ".topic.yaml") (not (kindIs "string" $settings)) }}
      {{- fail (printf "write the topic as text, after \"%s: |\", because Helm can drop subscriptions without settings and round the numbers in filters" $stem) }}
    {{- end }}
    {{- $_ := set $annotations (print "spoolraft/file-" (len $files)) (kindIs "string" $settings | ternary $settings (toYaml $settings)) }}
    {{- $files = append $files (print $stem $suffix) }}
  {{- end }}
{{- end -}}
metadata:
  labels: {{ merge (include "spoolraft.labels" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
  {{- with $annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  # Service links would add SPOOLRAFT_ variables, which the node reads as settings.
  enableServiceLinks: false
  automountServiceAccountToken: false
  # This is the limit of the hold below, plus {{ .Values.stopSeconds }} s for a graceful shutdown.
  terminationGracePeriodSeconds: {{ add $hold .Values.stopSeconds }}
  {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "serviceAccountName" }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  securityContext:
    {{- include "spoolraft.podSecurity" . | nindent 4 }}
  {{- if not .Values.affinity }}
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
  {{- end }}
  containers:
    - name: spoolraft
      image: {{ include "spoolraft.image" . }}
      args: [{{ ternary "idle" "serve" .Values.maintenance }}]
      {{- with .Values.envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      env:
        - name: SPOOLRAFT_NODE_ID
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: SPOOLRAFT_ADVERTISE
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        - {name: SPOOLRAFT_JOIN, value: "{{ $name }}-nodes:7946"}
        {{- if not (contains `"name":"SPOOLRAFT_BOOTSTRAP"` (toJson .Values.env)) }}
        - name: SPOOLRAFT_BOOTSTRAP
          valueFrom: {configMapKeyRef: {name: {{ $name }}-size, key: bootstrap}}
        {{- end }}
        {{- if eq (default "manual" .Values.upgrade) "manual" }}
        - {name: SPOOLRAFT_UPGRADE, value: manual}
        {{- end }}
        - name: SPOOLRAFT_EXPECT
          valueFrom: {configMapKeyRef: {name: {{ $name }}-size, key: nodes}}
        - {name: SPOOLRAFT_DATA, value: {{ .Values.dataDirectory }}}
        - {name: SPOOLRAFT_KEYS, value: /etc/spoolraft/keys}
        - {name: SPOOLRAFT_GOSSIP_KEYS, value: /etc/spoolraft/gossip.keys}
        - {name: SPOOLRAFT_PEER_TLS, value: /etc/spoolraft-tls}
        {{- if not .Values.issuer.name }}
        - {name: SPOOLRAFT_PEER_CERTS, value: /etc/spoolraft-certs/$(SPOOLRAFT_NODE_ID)}
        {{- end }}
        {{- if .Values.clientTLS }}
        - {name: SPOOLRAFT_TLS, value: /etc/spoolraft-{{ if $ownClientKey }}api{{ else }}tls{{ end }}}
        {{- end }}
        {{- if .Values.sqs }}
        - {name: SPOOLRAFT_SQS, value: ":9324"}
        - {name: SPOOLRAFT_SQS_KEYS, value: /etc/spoolraft/sqs.keys}
        {{- end }}
        {{- if $files }}
        - {name: SPOOLRAFT_QUEUES, value: /etc/spoolraft-queues}
        {{- end }}
        # These quotas apply at bootstrap only; change them later with "spoolraft spool update".
        - {name: SPOOLRAFT_MAX_MESSAGES, value: "{{ int64 .Values.quotas.messages }}"}
        - {name: SPOOLRAFT_MAX_DATA_BYTES, value: "{{ int64 .Values.quotas.dataBytes }}"}
        - {name: SPOOLRAFT_MAX_DEDUP_KEYS, value: "{{ int64 .Values.quotas.dedupKeys }}"}
        {{- with .Values.env }}
        {{- toYaml . | nindent 8 }}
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
        terminationGracePeriodSeconds: {{ .Values.stopSeconds }}
      livenessProbe:
        httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: {{ .Values.stopSeconds }}
      # A deleted pod keeps running while the quorum needs it. Updates ignore the disruption budget.
      lifecycle:
        preStop:
          exec: {command: [/spoolraft, hold, {{ $name }}-ready, --limit={{ $hold }}s, --log=/proc/1/fd/2]}
      {{- end }}
      # A node is ready once it serves and votes, and a rolling update waits for that.
      readinessProbe:
        httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 5
      resources:
        {{- toYaml .Values.resources | nindent 8 }}
      securityContext:
        {{- include "spoolraft.containerSecurity" . | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: secrets, mountPath: /etc/spoolraft, readOnly: true}
        {{- if .Values.issuer.name }}
        - {name: certificates, mountPath: /etc/spoolraft-tls, readOnly: true}
        {{- else }}
        # Each pod mounts only its own private key. Kubernetes never updates such a file, and would
        # empty such a directory, so the certificates come from a second volume, which has no keys.
        - {name: certificates, mountPath: /etc/spoolraft-tls/tls.key, subPathExpr: $(SPOOLRAFT_NODE_ID)/tls.key, readOnly: true}
        - {name: public-certificates, mountPath: /etc/spoolraft-certs, readOnly: true}
        {{- end }}
        {{- if $ownClientKey }}
        - {name: api-certificate, mountPath: /etc/spoolraft-api, readOnly: true}
        {{- end }}
        {{- if $files }}
        - {name: declarations, mountPath: /etc/spoolraft-queues, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: secrets
      secret: {secretName: {{ $name }}, defaultMode: 0440}
    - name: certificates
      {{- if .Values.issuer.name }}
      {{- include "spoolraft.issued" (dict "Values" .Values "names" "${POD_NAME}" "usages" "server auth,client auth") | nindent 6 }}
      {{- else }}
      projected:
        defaultMode: 0440
        sources:
          {{- range until 9 }}
          {{- $pod := print $name "-" . }}
          - secret: {name: {{ $pod }}, optional: {{ ge . 3 }}, items: [{key: tls.key, path: {{ $pod }}/tls.key}]}
          {{- end }}
    - name: public-certificates
      projected:
        sources:
          {{- range until 9 }}
          {{- $pod := print $name "-" . }}
          - secret: {name: {{ $pod }}, optional: {{ ge . 3 }}, items: [{key: tls.crt, path: {{ $pod }}/tls.crt}, {key: ca.crt, path: {{ $pod }}/ca.crt}]}
          {{- end }}
      {{- end }}
    {{- if $ownClientKey }}
    - name: api-certificate
      {{- with .Values.clientTLSSecret }}
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
      {{- else }}
      {{- $names := printf "localhost,%s,%[2]s,%[2]s.svc,%[2]s.svc.%s" $name (print $name ".${POD_NAMESPACE}") (.Values.issuer.clusterDomain | default "cluster.local") }}
      {{- include "spoolraft.issued" (dict "Values" .Values "names" $names "usages" "server auth") | nindent 6 }}
      {{- end }}
    {{- end }}
    {{- if $files }}
    - name: declarations
      downwardAPI:
        items:
          {{- range $i, $file := $files }}
          - {path: {{ quote $file }}, fieldRef: {fieldPath: "metadata.annotations['spoolraft/file-{{ $i }}']"}}
          {{- end }}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{/* The volume of a certificate from cert-manager. */}}
{{- define "spoolraft.issued" -}}
csi:
  driver: csi.cert-manager.io
  readOnly: true
  volumeAttributes:
    csi.cert-manager.io/issuer-name: {{ quote .Values.issuer.name }}
    csi.cert-manager.io/issuer-kind: {{ quote .Values.issuer.kind }}
    csi.cert-manager.io/dns-names: {{ .names }}
    csi.cert-manager.io/key-usages: digital signature,key encipherment,{{ .usages }}
    {{- with (include "spoolraft.podSecurity" . | fromYaml).fsGroup }}
    csi.cert-manager.io/fs-group: "{{ int64 . }}"
    {{- end }}
{{- end }}

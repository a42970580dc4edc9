# A three-node cluster with encrypted peer traffic. Create the secrets and set your image
# first. See docs/operations/kubernetes.md.
#
# "make manifest" generates this file from the chart in deploy/helm.
---
# Only nodes can reach the peer and gossip ports. Egress allows only other nodes and DNS, so
# add channel backends, Kafka, Redis and the trace collector if you use them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: spoolraft
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: spoolraft}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {port: http}
        - {port: sqs}
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: spoolraft}
      ports:
        - {port: peer}
        - {port: gossip}
        - {port: gossip-udp, protocol: UDP}
  egress:
    - to:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: spoolraft}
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
---
# A drain waits until the cluster can tolerate the loss of another node.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: spoolraft
spec:
  maxUnavailable: 1
  # Without a quorum no pod is ready, and the default policy would block every drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: spoolraft}
---
# Only nodes without data need these settings, so a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: spoolraft-size
  # It tells a later installation that the volumes may hold a cluster.
  annotations: {helm.sh/resource-policy: keep}
data:
  # This must equal the number of replicas.
  nodes: "3"
  # With manual, empty pods wait for "spoolraft cluster bootstrap". With auto, they create a cluster.
  bootstrap: manual
---
# Clients connect to this service, which routes to ready nodes only.
apiVersion: v1
kind: Service
metadata:
  name: spoolraft
  labels: {app.kubernetes.io/name: spoolraft}
spec:
  selector: {app.kubernetes.io/name: spoolraft}
  ports:
    - {name: http, port: 8080, targetPort: http}
    - {name: sqs, port: 9324, targetPort: sqs} # used if SPOOLRAFT_SQS is set
---
# Nodes discover each other through this service before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: spoolraft-nodes
  labels: {app.kubernetes.io/name: spoolraft}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: spoolraft}
  ports:
    - {name: peer, port: 7000}
    - {name: gossip, port: 7946}
    - {name: gossip-udp, port: 7946, protocol: UDP}
---
# A deleted pod learns from this service how many other pods will keep running.
apiVersion: v1
kind: Service
metadata:
  name: spoolraft-ready
  labels: {app.kubernetes.io/name: spoolraft}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: spoolraft}
  ports:
    - {name: peer, port: 7000}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: spoolraft
  labels: {app.kubernetes.io/name: spoolraft}
  annotations: {spoolraft/pod-checksum: "d202785cdb0f97be"}
spec:
  serviceName: spoolraft-nodes
  replicas: 3
  # No node becomes ready alone. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 90
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: 0}
  selector:
    matchLabels: {app.kubernetes.io/name: spoolraft}
  template:
    metadata:
      labels: {"app.kubernetes.io/name":"spoolraft"}
    spec:
      # Service links would add SPOOLRAFT_ variables, which the node reads as settings.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # This is the limit of the hold below, plus 95 s for a graceful shutdown.
      terminationGracePeriodSeconds: 86495
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: spoolraft}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: spoolraft}
      containers:
        - name: spoolraft
          image: "spoolraft:your-version"
          args: [serve]
          env:
            - name: SPOOLRAFT_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SPOOLRAFT_ADVERTISE
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: SPOOLRAFT_JOIN, value: "spoolraft-nodes:7946"}
            - name: SPOOLRAFT_BOOTSTRAP
              valueFrom: {configMapKeyRef: {name: spoolraft-size, key: bootstrap}}
            - {name: SPOOLRAFT_UPGRADE, value: manual}
            - name: SPOOLRAFT_EXPECT
              valueFrom: {configMapKeyRef: {name: spoolraft-size, key: nodes}}
            - {name: SPOOLRAFT_DATA, value: /data}
            - {name: SPOOLRAFT_KEYS, value: /etc/spoolraft/keys}
            - {name: SPOOLRAFT_GOSSIP_KEYS, value: /etc/spoolraft/gossip.keys}
            - {name: SPOOLRAFT_PEER_TLS, value: /etc/spoolraft-tls}
            - {name: SPOOLRAFT_PEER_CERTS, value: /etc/spoolraft-certs/$(SPOOLRAFT_NODE_ID)}
            # These quotas apply at bootstrap only; change them later with "spoolraft spool update".
            - {name: SPOOLRAFT_MAX_MESSAGES, value: "1000000"}
            - {name: SPOOLRAFT_MAX_DATA_BYTES, value: "500000000"}
            - {name: SPOOLRAFT_MAX_DEDUP_KEYS, value: "5000000"}
          ports:
            - {name: http, containerPort: 8080}
            - {name: sqs, containerPort: 9324}
            - {name: peer, containerPort: 7000}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          # A node loads its snapshot before it responds, which is slow with a large backlog.
          startupProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTP}
            periodSeconds: 5
            failureThreshold: 120
            terminationGracePeriodSeconds: 95
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 95
          # A deleted pod keeps running while the quorum needs it. Updates ignore the disruption budget.
          lifecycle:
            preStop:
              exec: {command: [/spoolraft, hold, spoolraft-ready, --limit=86400s, --log=/proc/1/fd/2]}
          # A node is ready once it serves and votes, and a rolling update waits for that.
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTP}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secrets, mountPath: /etc/spoolraft, readOnly: true}
            # Each pod mounts only its own private key. Kubernetes never updates such a file, and would
            # empty such a directory, so the certificates come from a second volume, which has no keys.
            - {name: certificates, mountPath: /etc/spoolraft-tls/tls.key, subPathExpr: $(SPOOLRAFT_NODE_ID)/tls.key, readOnly: true}
            - {name: public-certificates, mountPath: /etc/spoolraft-certs, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: spoolraft, defaultMode: 0440}
        - name: certificates
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: spoolraft-0, optional: false, items: [{key: tls.key, path: spoolraft-0/tls.key}]}
              - secret: {name: spoolraft-1, optional: false, items: [{key: tls.key, path: spoolraft-1/tls.key}]}
              - secret: {name: spoolraft-2, optional: false, items: [{key: tls.key, path: spoolraft-2/tls.key}]}
              - secret: {name: spoolraft-3, optional: true, items: [{key: tls.key, path: spoolraft-3/tls.key}]}
              - secret: {name: spoolraft-4, optional: true, items: [{key: tls.key, path: spoolraft-4/tls.key}]}
              - secret: {name: spoolraft-5, optional: true, items: [{key: tls.key, path: spoolraft-5/tls.key}]}
              - secret: {name: spoolraft-6, optional: true, items: [{key: tls.key, path: spoolraft-6/tls.key}]}
              - secret: {name: spoolraft-7, optional: true, items: [{key: tls.key, path: spoolraft-7/tls.key}]}
              - secret: {name: spoolraft-8, optional: true, items: [{key: tls.key, path: spoolraft-8/tls.key}]}
        - name: public-certificates
          projected:
            sources:
              - secret: {name: spoolraft-0, optional: false, items: [{key: tls.crt, path: spoolraft-0/tls.crt}, {key: ca.crt, path: spoolraft-0/ca.crt}]}
              - secret: {name: spoolraft-1, optional: false, items: [{key: tls.crt, path: spoolraft-1/tls.crt}, {key: ca.crt, path: spoolraft-1/ca.crt}]}
              - secret: {name: spoolraft-2, optional: false, items: [{key: tls.crt, path: spoolraft-2/tls.crt}, {key: ca.crt, path: spoolraft-2/ca.crt}]}
              - secret: {name: spoolraft-3, optional: true, items: [{key: tls.crt, path: spoolraft-3/tls.crt}, {key: ca.crt, path: spoolraft-3/ca.crt}]}
              - secret: {name: spoolraft-4, optional: true, items: [{key: tls.crt, path: spoolraft-4/tls.crt}, {key: ca.crt, path: spoolraft-4/ca.crt}]}
              - secret: {name: spoolraft-5, optional: true, items: [{key: tls.crt, path: spoolraft-5/tls.crt}, {key: ca.crt, path: spoolraft-5/ca.crt}]}
              - secret: {name: spoolraft-6, optional: true, items: [{key: tls.crt, path: spoolraft-6/tls.crt}, {key: ca.crt, path: spoolraft-6/ca.crt}]}
              - secret: {name: spoolraft-7, optional: true, items: [{key: tls.crt, path: spoolraft-7/tls.crt}, {key: ca.crt, path: spoolraft-7/ca.crt}]}
              - secret: {name: spoolraft-8, optional: true, items: [{key: tls.crt, path: spoolraft-8/tls.crt}, {key: ca.crt, path: spoolraft-8/ca.crt}]}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}

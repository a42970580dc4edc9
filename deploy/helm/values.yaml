# See docs/operations/kubernetes.md.

# Resources and secrets are named after the release, or RELEASE-spoolraft if a parent chart's template
# PARENT.fullname gives the release's name. This value replaces that NAME: set it in a dependency.
# Never change the name of a running cluster, because its volumes have it too.
fullnameOverride: ""

# A parent chart can use this as the condition of its dependency.
enabled: true

# Required: your image with a fixed tag or a digest. With a moving tag, a rescheduled pod
# would upgrade by itself, and the upgrade of the last node cannot be undone.
image: ""
imagePullSecrets: []

# Use 3 or 5. Other sizes from 3 to 9 are for the steps of a change.
replicas: 3

# With manual, pods with empty volumes join a cluster or wait for "spoolraft cluster bootstrap". With
# auto, they create a cluster if they find none, even after the loss of all volumes. The default is
# auto only if clientTLSSecret is empty and Helm can see that no cluster exists yet. A rollback to
# that first revision returns to auto.
bootstrap: ""

# Clients use TLS on port 8443. With false, they use plain HTTP on port 8080.
# Traffic between nodes is always encrypted.
clientTLS: true

# The secret with tls.crt, tls.key and ca.crt for clients. Without it and without an issuer, the
# nodes serve clients with their peer keys.
clientTLSSecret: ""

# If that certificate does not name the service, give a HOST or HOST:PORT that it names. Backups
# connect to it, and Prometheus expects the name. With a public CA, the secret needs no ca.crt.
clientTLSAddress: ""
clientTLSPublicCA: false

# The SQS API listens on port 9324. It needs sqs.keys in the secret.
sqs: true

# By default, pod N reads its certificate from the secret NAME-N. If you name an issuer,
# cert-manager's CSI driver gives each pod its own certificate instead. The issuer must sign
# only this cluster's nodes.
issuer:
  name: ""
  kind: Issuer
  clusterDomain: cluster.local

# These map names to the files of docs/guides/queue-files.md. A change restarts the pods. It
# replaces a schedule, but never changes an existing queue, topic or subscription. After the first
# start, prefer spoolraft apply (docs/guides/apply.md). For example:
#
#   queues: {audit: {}}
#   schedules:
#     nightly: {cron: "0 2 * * *", queue: audit}
#   topics:
#     events: | # A topic must be text, because Helm drops empty entries and rounds long numbers.
#       subscriptions:
#         audit:
queues: {}
topics: {}
schedules: {}

# Further environment variables of the nodes, in the form of a container's env. The quotas fit
# the memory and storage below, and apply at bootstrap only.
env: []
envFrom: []
quotas:
  messages: 1000000
  dataBytes: 500000000
  dedupKeys: 5000000

resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
serviceAccountName: ""
podLabels: {}
podAnnotations: {}
extraVolumes: []
extraVolumeMounts: []

# Each of these replaces the chart's default as a whole. By default, every pod needs its own
# machine, and runs without privileges as the user and group 65532. OpenShift chooses the user
# itself, so set podSecurityContext to {runAsNonRoot: true} there.
affinity: {}
podSecurityContext: {}
securityContext: {}

service:
  type: "" # ClusterIP by default
  annotations: {}

# Kubernetes does not let an upgrade change these two.
storage:
  size: 10Gi
  className: ""

# Leave this as it is, also if an earlier restore made you change it.
dataDirectory: /data

# The pods idle instead of running nodes, so that you can run commands on their volumes.
maintenance: false

# With manual, you can roll an upgrade back until you run "spoolraft cluster finish-upgrade".
# With auto, it becomes permanent as soon as every pod runs the new image.
upgrade: manual

# A rolling update goes on only after the new pod has been ready for this long, so an image that
# crashes soon stops at one pod. Before Kubernetes 1.34, updates of this chart ignore the value.
minReadySeconds: 90

# A rolling update leaves the pods with a lower number alone.
partition: 0

# A graceful shutdown waits for channel deliveries. Allow 65 s more than the longest timeout_ms.
stopSeconds: 95

# A deleted pod keeps running for up to this long while the quorum needs it.
holdSeconds: 86400

# With true, Helm applies an upgrade whatever the state of the pods. They are still held.
skipChecks: false

networkPolicy:
  enabled: true
  # Who may reach the API ports, as peers of a network policy. Empty allows everyone.
  clients: []
  # Nodes can reach only each other and DNS. Add rules for channel backends, Kafka, Redis and
  # the trace collector.
  egress: []

# These resources need the Prometheus Operator.
monitoring:
  scrape: false
  alerts: false # The rules cover all clusters, so turn them on in one release only.
  labels: {} # the labels by which your Prometheus selects them
  namespace: monitoring # that of Prometheus, which may scrape the pods despite networkPolicy.clients

backup:
  # An rclone directory, such as s3:backups/prod, turns backups on. The secret NAME-backup
  # holds the job's environment: SPOOLER_KEY from a node's backup.env, and the remote's
  # RCLONE_CONFIG_* variables.
  to: ""
  schedule: "0 */6 * * *"
  # The longest time between two runs of your own schedule, such as 1h. The status warns after
  # twice that time, or else after a day. The default schedule needs no value.
  every: ""
  image: rclone/rclone:1.73.3
  serviceAccountName: default
  # The job keeps the backup on its machine's disk until it is uploaded.
  scratchSize: 10Gi
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}
  podLabels: {}
  podAnnotations: {}

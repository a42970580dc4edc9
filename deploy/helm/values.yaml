# See docs/operations/kubernetes.md. All resources and secrets are named after the release.

# Required: your image with a fixed tag or a digest. With a moving tag, a rescheduled pod
# would upgrade by itself, and the upgrade of the last node cannot be undone.
image: ""
imagePullSecrets: []

# Use 3 or 5. Other sizes from 3 to 9 are for the steps of a change.
replicas: 3

# Clients use TLS on port 8443. With false, they use plain HTTP on port 8080.
# Traffic between nodes is always encrypted.
clientTLS: true

# The SQS API listens on port 9324. It needs sqs.keys in the secret.
sqs: true

# By default, pod N reads its certificate from the secret RELEASE-N. If you name an issuer,
# cert-manager's CSI driver gives each pod its own certificate instead. The issuer must sign
# only this cluster's nodes.
issuer:
  name: ""
  kind: Issuer

# Further environment variables of the nodes, in the form of a container's env. The quotas fit
# the memory and storage below, and apply at bootstrap only.
env: []
quotas:
  messages: 1000000
  dataBytes: 500000000
  dedupKeys: 5000000

resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}
nodeSelector: {}
tolerations: []

# Kubernetes does not let an upgrade change these two.
storage:
  size: 10Gi
  className: ""

# A restore or a recovery writes a new directory on the volume. Name it here from then on.
dataDirectory: /data

# The pods idle instead of running nodes, so that you can run commands on their volumes.
maintenance: false

# A rolling update leaves the pods with a lower number alone.
partition: 0

# A graceful shutdown waits for channel deliveries. Allow 65 s more than the longest timeout_ms.
stopSeconds: 95

networkPolicy:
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

backup:
  # An rclone directory, such as s3:backups/prod, turns backups on. The secret RELEASE-backup
  # holds the job's environment: SPOOLER_KEY, and the RCLONE_CONFIG_* variables of the remote.
  to: ""
  schedule: "0 */6 * * *"
  image: rclone/rclone:1.73.3
  serviceAccountName: default
  # The job keeps the backup on its machine's disk until it is uploaded.
  scratchSize: 10Gi

# "make manifest" renders deploy/kubernetes.yaml with these values. They keep the clients and
# the secrets of a cluster working that an earlier version of that file installed.
image: spoolraft:your-version
clientTLS: false
sqs: false

# A three-node cluster on this machine, for evaluation:
#
#   docker compose up -d
#   curl http://127.0.0.1:8081/readyz
#
# The first start builds the image, and --build builds it again. SPOOLRAFT_IMAGE names an existing
# image to use instead. SPOOLRAFT_FAULTS=true enables fault injection.
# To add the cluster to an application, include docker-compose.app.yml. docs/guides/compose.md
# lists all variables, and docs/operations/compose.md sets up a cluster for production.
#
# The API is at ports 8081, 8082 and 8083 of the loopback interface, and the Amazon SQS
# API at 9324, 9325 and 9326. Both accept ANY API key.
# To require keys, remove SPOOLRAFT_INSECURE_ANY_KEY and mount a key file:
#
#   environment:
#     SPOOLRAFT_KEYS: /keys
#   volumes:
#     - ./keys:/keys:ro
#
# The nodes run as a separate user, which must be able to read it: chmod a+r keys.

x-node: &node
  image: "${SPOOLRAFT_IMAGE:-spoolraft:latest}"
  networks:
    - cluster
  restart: unless-stopped
  # A node writes only to its volume.
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A graceful shutdown waits for channel deliveries. Allow 60 s more than the longest timeout_ms.
  stop_grace_period: 90s
  healthcheck:
    test: ["CMD", "/spoolraft", "healthcheck"]
    interval: 5s
    timeout: 5s
    start_period: 10s
    retries: 3

x-environment: &environment
  SPOOLRAFT_JOIN: n1:7946,n2:7946,n3:7946
  SPOOLRAFT_EXPECT: "3"
  SPOOLRAFT_HTTP: ":8080" # The ports below are published only on 127.0.0.1.
  SPOOLRAFT_SQS: ":9324"
  SPOOLRAFT_TRUSTED_NETWORK: "true" # The peer and gossip ports are not published.
  SPOOLRAFT_UPGRADE: "${SPOOLRAFT_UPGRADE:-auto}" # see docs/operations/upgrades.md
  SPOOLRAFT_FAULTS: "${SPOOLRAFT_FAULTS:-false}"
  SPOOLRAFT_INSECURE_ANY_KEY: "true" # for evaluation only

# Nodes reach each other by service name, because container addresses can change.
services:
  n1:
    <<: *node
    # One service builds the image for all three.
    build:
      context: .
      args:
        GO_IMAGE: "${GO_IMAGE:-golang:1.27.5}"
        SPOOLRAFT_IMAGE: "${SPOOLRAFT_IMAGE:-source}"
    environment:
      <<: *environment
      SPOOLRAFT_NODE_ID: n1
      SPOOLRAFT_ADVERTISE: n1
    ports:
      - "127.0.0.1:${SPOOLRAFT_PORT_1:-8081}:8080"
      - "127.0.0.1:${SPOOLRAFT_SQS_PORT_1:-9324}:9324"
    volumes:
      - n1:/data

  n2:
    <<: *node
    environment:
      <<: *environment
      SPOOLRAFT_NODE_ID: n2
      SPOOLRAFT_ADVERTISE: n2
    ports:
      - "127.0.0.1:${SPOOLRAFT_PORT_2:-8082}:8080"
      - "127.0.0.1:${SPOOLRAFT_SQS_PORT_2:-9325}:9324"
    volumes:
      - n2:/data

  n3:
    <<: *node
    environment:
      <<: *environment
      SPOOLRAFT_NODE_ID: n3
      SPOOLRAFT_ADVERTISE: n3
    ports:
      - "127.0.0.1:${SPOOLRAFT_PORT_3:-8083}:8080"
      - "127.0.0.1:${SPOOLRAFT_SQS_PORT_3:-9326}:9324"
    volumes:
      - n3:/data

networks:
  cluster:

volumes:
  n1:
  n2:
  n3:

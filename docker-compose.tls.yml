# Adds TLS and API keys to the cluster of docker-compose.yml. Use both files together:
#
#   export COMPOSE_FILE=docker-compose.yml:docker-compose.tls.yml
#   make image build
#   bin/spoolraft cert dev certs
#   bin/spoolraft key create ops --scopes admin,read,send,receive --file certs/keys
#   chmod 700 certs; chmod -R a+rX certs/n? certs/*keys
#   docker-compose up -d
#   curl --cacert certs/ca.crt https://localhost:8441/readyz
#
# "key create" prints the first API key. Put it in SPOOLER_KEY for the manual's commands.
# The containers run as a separate user, which must be able to read the mounted files; the mode of
# "certs" keeps this machine's other users out.
# Each container gets only its own private key, and none gets the CA's.
#
# The containers mount certs/keys and certs/gossip.keys as single files, so they miss a change that
# replaces the file, as sed -i and many editors do. A removed key then keeps working. Revoke keys
# with "spoolraft key revoke", write the file in place, or restart the containers after a change.
#
# The other nodes use ports 8442 and 8443. The SQS ports use HTTPS too.
# See docs/operations/tls.md.

x-secure: &secure
  SPOOLRAFT_INSECURE_ANY_KEY: ""
  SPOOLRAFT_TRUSTED_NETWORK: ""
  # For "docker compose exec n1 /spoolraft ...". Only the container itself reaches this address.
  SPOOLRAFT_HTTP: 127.0.0.1:8080
  SPOOLRAFT_KEYS: /secrets/keys
  SPOOLRAFT_GOSSIP_KEYS: /secrets/gossip.keys

x-keys: &keys {type: bind, source: ./certs/keys, target: /secrets/keys, read_only: true}
x-gossip-keys: &gossip-keys {type: bind, source: ./certs/gossip.keys, target: /secrets/gossip.keys, read_only: true}

services:
  n1:
    environment:
      <<: *secure
      SPOOLRAFT_TLS: /secrets/n1
      SPOOLRAFT_PEER_TLS: /secrets/n1
    ports:
      - "127.0.0.1:${SPOOLRAFT_TLS_PORT_1:-8441}:8443"
    volumes:
      - {type: bind, source: ./certs/n1, target: /secrets/n1, read_only: true}
      - *keys
      - *gossip-keys

  n2:
    environment:
      <<: *secure
      SPOOLRAFT_TLS: /secrets/n2
      SPOOLRAFT_PEER_TLS: /secrets/n2
    ports:
      - "127.0.0.1:${SPOOLRAFT_TLS_PORT_2:-8442}:8443"
    volumes:
      - {type: bind, source: ./certs/n2, target: /secrets/n2, read_only: true}
      - *keys
      - *gossip-keys

  n3:
    environment:
      <<: *secure
      SPOOLRAFT_TLS: /secrets/n3
      SPOOLRAFT_PEER_TLS: /secrets/n3
    ports:
      - "127.0.0.1:${SPOOLRAFT_TLS_PORT_3:-8443}:8443"
    volumes:
      - {type: bind, source: ./certs/n3, target: /secrets/n3, read_only: true}
      - *keys
      - *gossip-keys

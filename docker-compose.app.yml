# The cluster of docker-compose.yml, for an application to include. See docs/guides/compose.md.
#
# It adds the application's default network, and one service to depend on. That file has neither, so that
# the network "cluster" stays its nodes' only link, and "docker compose up -d" waits for no healthy node.

services:
  n1:
    extends: {file: docker-compose.yml, service: n1}
    networks: [cluster, default]
  n2:
    extends: {file: docker-compose.yml, service: n2}
    networks: [cluster, default]
  n3:
    extends: {file: docker-compose.yml, service: n3}
    networks: [cluster, default]

  # It does nothing, but starts only once every node accepts sends.
  spoolraft:
    image: "${SPOOLRAFT_IMAGE:-spoolraft:latest}"
    command: [idle]
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    tmpfs: [/data] # The image would otherwise get an anonymous volume, which "down" leaves behind.
    depends_on:
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}
    healthcheck:
      test: ["CMD", "/spoolraft", "version"]
      interval: 5s

networks:
  cluster:

volumes:
  n1:
  n2:
  n3:

# The cluster of docker-compose.yml, with one service for an application to depend on.
# See docs/guides/compose.md.
#
# This service is not in that file, because it makes "docker compose up -d" wait for healthy nodes.

include:
  - docker-compose.yml

services:
  # It does nothing, but starts only once every node accepts sends.
  spoolraft:
    image: "${SPOOLRAFT_IMAGE:-spoolraft:latest}"
    command: [idle]
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    depends_on:
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}
    healthcheck:
      test: ["CMD", "/spoolraft", "version"]
      interval: 5s

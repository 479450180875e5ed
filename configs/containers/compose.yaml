# Three routers that form a cluster. They need a keyring and the agents' secret: see
# tools/docs/containers.md#compose.
# Agents on this machine reach the routers at 127.0.0.1, on the UDP ports 4747, 4757 and 4767.

x-router: &router
  image: localhost/posthaste:latest
  command: [/etc/posthaste/router.ini]
  secrets: [keyring, default.secret]
  # One name for all routers, over which the agents of the project spread.
  networks: {default: {aliases: [routers]}}
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  restart: unless-stopped
  # The same as in the image. Podman does not take a health check from an image in OCI format.
  healthcheck:
    test: [CMD-SHELL, "posthastectl --json check | grep 'ready.: *true'"]
    interval: 10s
    timeout: 6s
    retries: 3

services:
  router1:
    <<: *router
    hostname: router1
    ports: ["127.0.0.1:4747:4747/udp"]
    volumes: ["./router.ini:/etc/posthaste/router.ini:ro", "store1:/var/lib/posthaste"]
  router2:
    <<: *router
    hostname: router2
    ports: ["127.0.0.1:4757:4747/udp"]
    volumes: ["./router.ini:/etc/posthaste/router.ini:ro", "store2:/var/lib/posthaste"]
  router3:
    <<: *router
    hostname: router3
    ports: ["127.0.0.1:4767:4747/udp"]
    volumes: ["./router.ini:/etc/posthaste/router.ini:ro", "store3:/var/lib/posthaste"]

volumes:
  store1: {}
  store2: {}
  store3: {}

secrets:
  keyring:
    file: ./secrets/keyring
  default.secret:
    file: ./secrets/default.secret

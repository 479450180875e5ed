# Adds a gate before router1 of compose.yaml. Agents on this machine reach it at
# wss://localhost:4748, with the routers' secret. It needs a certificate: see
# tools/docs/containers.md#a-gate-in-a-container.

services:
  gate:
    image: localhost/posthaste:latest
    entrypoint: [posthaste-gate]
    command:
      - --router=router1
      - --cert=/run/secrets/gate/gate.pem
      - --key=/run/secrets/gate/gate.key
    ports: ["127.0.0.1:4748:4748"]
    # A folder, since a mounted file would not follow a renewal that replaces it.
    volumes: ["./secrets/gate:/run/secrets/gate:ro"]
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    restart: unless-stopped
    healthcheck:
      test: [CMD-SHELL, "wget -q -O - http://127.0.0.1:9748/readyz"]
      interval: 10s
      timeout: 6s
      retries: 3

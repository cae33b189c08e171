# Merged with the recipe of the store in Go: what users' files have, and a run must keep apart.
x-store: &store
  build: !reset null
  image: ${OLD}
  depends_on:
    job: { condition: service_completed_successfully }
  healthcheck:
    test: [CMD-SHELL, "test -f /data/journal"]
    interval: 1s

services:
  red:
    <<: *store
    container_name: crimson
    volumes: ["./shared:/shared"]
  green:
    <<: *store
    command: [":8080", ":7000", "crimson:7000 blue:7000", "/data"]
  blue:
    <<: *store
  job:
    image: ${OLD}
    entrypoint: [/bin/sh, -c, 'read -r seed </shared/seed && echo "$$seed, $TOKEN" && echo made >/shared/job && echo changed >/state']
    user: "1234"
    volumes: ["./shared:/shared", "./state:/state"]

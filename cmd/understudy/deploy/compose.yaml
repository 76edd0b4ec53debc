# Three nodes on one machine, without a password. Their ports are published only on 127.0.0.1.
#
#   docker compose up -d
#   docker compose exec node1 understudy init --expect 3    # only the first time
#   redis-cli set greeting hello
#
# The nodes wait for init and never create a cluster themselves. A node that has lost its volume therefore rejoins
# the others instead of starting a second, empty cluster.
name: understudy

x-node: &node
  image: understudy:latest # built from the Dockerfile: docker build -t understudy .
  command: [serve]
  restart: unless-stopped
  stop_grace_period: 45s
  mem_limit: 3g
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  healthcheck:
    test: [CMD, understudy, ready]
    interval: 5s
    timeout: 10s
    start_period: 10m

# Variables rather than flags, so that subcommands under "docker compose exec" inherit them.
x-environment: &environment
  UNDERSTUDY_DATA_DIR: /var/lib/understudy
  UNDERSTUDY_JOIN: node1:7100,node2:7100,node3:7100
  # The nodes must listen on the Compose network, but their ports are published only on 127.0.0.1. Any container in that
  # network has full access. Before you publish a port more widely, replace this line with UNDERSTUDY_SECRET_FILE.
  UNDERSTUDY_ALLOW_OPEN_PORTS: "true"
  UNDERSTUDY_LISTEN_STANDALONE: 0.0.0.0:6379
  UNDERSTUDY_LISTEN_SENTINEL: 0.0.0.0:26379 # not published, because it answers with names of the Compose network
  UNDERSTUDY_HTTP: 0.0.0.0:7200
  UNDERSTUDY_MAX_MEMORY: auto # keys and values may use about half of mem_limit

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      UNDERSTUDY_ADVERTISE: node1:7100
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:7000:7000", "127.0.0.1:7200:7200"]
    volumes: ["node1:/var/lib/understudy"]
  node2:
    <<: *node
    environment:
      <<: *environment
      UNDERSTUDY_ADVERTISE: node2:7100
    ports: ["127.0.0.1:6380:6379", "127.0.0.1:7001:7000", "127.0.0.1:7201:7200"]
    volumes: ["node2:/var/lib/understudy"]
  node3:
    <<: *node
    environment:
      <<: *environment
      UNDERSTUDY_ADVERTISE: node3:7100
    ports: ["127.0.0.1:6381:6379", "127.0.0.1:7002:7000", "127.0.0.1:7202:7200"]
    volumes: ["node3:/var/lib/understudy"]

volumes:
  node1: {}
  node2: {}
  node3: {}

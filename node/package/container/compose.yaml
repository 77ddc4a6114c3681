# Three Synod nodes that replicate the table `item` between two PostgreSQL
# servers, in both directions. It is for trying Synod on one machine: it uses no
# TLS and fixed passwords. See docs/operations/containers.md.
name: synod

x-container: &container
  image: synod:0.5.0
  pull_policy: never  # n1 builds it
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  restart: unless-stopped
  stop_grace_period: 30s
  mem_limit: 1g
  tmpfs: [/tmp]
  environment:
    # Each node is named after its host.
    SYNOD_CLUSTER: trial
    SYNOD_MEMBERS: n1:7400,n2:7400,n3:7400
    SYNOD_LISTEN: 0.0.0.0:7400
    SYNOD_ADMIN_LISTEN: 0.0.0.0:7410
    SYNOD_HTTP_LISTEN: 0.0.0.0:7420
    SYNOD_PAGE_LISTEN: 0.0.0.0:7430
    SYNOD_PAGE_PROXIED: "true"
    SYNOD_INSECURE: "true"
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:7420/readyz"]
    interval: 2s
    start_period: 1m

x-database: &database
  image: postgres:17
  restart: unless-stopped
  command: [postgres, -c, wal_level=logical, -c, max_slot_wal_keep_size=5GB]
  environment:
    POSTGRES_DB: shop
    POSTGRES_PASSWORD: postgres
  healthcheck:
    # Over TCP, which is closed while shop.sql runs.
    test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
    interval: 2s
    start_period: 1m

services:
  n1:
    <<: *node
    build:
      context: ../../..
      dockerfile: node/package/container/Dockerfile
    hostname: n1
    volumes: ["n1:/var/lib/synod"]
    ports: ["127.0.0.1:7431:7430"]
  n2:
    <<: *node
    hostname: n2
    volumes: ["n2:/var/lib/synod"]
    ports: ["127.0.0.1:7432:7430"]
  n3:
    <<: *node
    hostname: n3
    volumes: ["n3:/var/lib/synod"]
    ports: ["127.0.0.1:7433:7430"]

  berlin:
    <<: *database
    volumes:
      - berlin:/var/lib/postgresql/data
      - ./shop.sql:/docker-entrypoint-initdb.d/shop.sql:ro,z
  paris:
    <<: *database
    volumes:
      - paris:/var/lib/postgresql/data
      - ./shop.sql:/docker-entrypoint-initdb.d/shop.sql:ro,z

  # Applies shop.yaml and exits. It runs again at each `docker compose up`.
  setup:
    <<: *container
    restart: on-failure:5
    depends_on:
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}
      berlin: {condition: service_healthy}
      paris: {condition: service_healthy}
    environment:
      SYNODCTL_ENDPOINT: tcp://n1:7410,tcp://n2:7410,tcp://n3:7410
    volumes: ["./shop.yaml:/etc/synod/shop.yaml:ro,z"]
    entrypoint:
      - sh
      - -ec
      - |
        echo synod | synodctl secret set shop
        synodctl config apply -f /etc/synod/shop.yaml --yes

volumes:
  n1:
  n2:
  n3:
  berlin:
  paris:

# A cluster of 5 nodes on this host, written by scripts/compose.sh. Run the script again
# instead of editing this file.
#
#   docker compose up           or docker-compose up, from 1.29
#   docker compose logs page    the address of the live page, with a token
#
# To restart all nodes with the programs of this checkout, and keep their data:
#
#   docker compose build && docker compose kill -s SIGINT && docker compose up -d --force-recreate
#
# The live page of node-N is at the port HTTP_PORT_N of this host, by default from 5000 on, and its
# PostgreSQL port at PG_PORT_N, from 15432 on. If a port is taken, set its variable in the environment
# or in the file .env.
#
# The service init makes certificates, configurations and the profile for clients in ./compose,
# unless they exist, prints what it did, and ends. No node has the engine's socket; see
# docs/reference/security.md.

x-cortado: &cortado
  image: cortado
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *cortado
  depends_on:
    init: {condition: service_completed_successfully}
    reviver: {condition: service_started}
  user: '65532:65532'
  # More than drain_seconds: peers would revive a node that is killed while it hands over.
  stop_grace_period: 30s

# The ports are published on this host's loopback only, so they do without TLS, and a browser opens
# the page without a warning. If you publish them further, set http_cert and remove this permission.
x-ports: &ports {CORTADO_PG_PORT: '5432', CORTADO_HTTP_PLAIN_TEXT: 'true'}

services:
  init:
    <<: *cortado
    # Builds the image of all services if it is missing. Several builds of one tag would collide.
    build: .
    entrypoint: [/cortado, init, --once, --dir, /compose, --seen-as, './compose']
    command: ['--name', 'cortado', '--nodes', '5', '--data', '/data', '--timing', 'auto', '--reviver', 'docker', '--node-group', '65532', --published, '127.0.0.1:17402,127.0.0.1:17412,127.0.0.1:17422,127.0.0.1:17432,127.0.0.1:17442', --published-http, '127.0.0.1:${HTTP_PORT_1:-5000},127.0.0.1:${HTTP_PORT_2:-5001},127.0.0.1:${HTTP_PORT_3:-5002},127.0.0.1:${HTTP_PORT_4:-5003},127.0.0.1:${HTTP_PORT_5:-5004}']
    # Writes as root into the folder of the user who calls compose, and gives that user all files.
    user: '0:0'
    network_mode: none
    cap_add: [CHOWN, DAC_OVERRIDE]
    healthcheck: {disable: true}
    volumes: ['./compose:/compose']

  # The only service with the engine's socket. It inspects, kills and starts this cluster's nodes when
  # their supervisor asks for that, and does nothing else.
  reviver:
    <<: *cortado
    depends_on: {init: {condition: service_completed_successfully}}
    command: [reviver, --cluster, 'cortado', --engine, /var/run/docker.sock]
    # Root owns the engine's socket, whose group differs between hosts. The nodes' group gets the new socket.
    user: '0:65532'
    network_mode: none
    healthcheck: {disable: true}
    restart: unless-stopped
    volumes: ['/var/run/docker.sock:/var/run/docker.sock', 'reviver:/run/cortado']

  node-1:
    <<: *node
    hostname: node-1
    labels: {cortado.cluster: 'cortado', cortado.node: node-1}
    ports: ['127.0.0.1:17402:7402/udp', '127.0.0.1:${HTTP_PORT_1:-5000}:7403', '127.0.0.1:${PG_PORT_1:-15432}:5432']
    environment: {<<: *ports, CORTADO_PG_ADVERTISE: '127.0.0.1:${PG_PORT_1:-15432}'}
    volumes:
      - './compose/node-1:/etc/cortado:ro'
      - 'data-1:/data'
      - 'reviver:/run/cortado:ro'

  node-2:
    <<: *node
    hostname: node-2
    labels: {cortado.cluster: 'cortado', cortado.node: node-2}
    ports: ['127.0.0.1:17412:7402/udp', '127.0.0.1:${HTTP_PORT_2:-5001}:7403', '127.0.0.1:${PG_PORT_2:-15433}:5432']
    environment: {<<: *ports, CORTADO_PG_ADVERTISE: '127.0.0.1:${PG_PORT_2:-15433}'}
    volumes:
      - './compose/node-2:/etc/cortado:ro'
      - 'data-2:/data'
      - 'reviver:/run/cortado:ro'

  node-3:
    <<: *node
    hostname: node-3
    labels: {cortado.cluster: 'cortado', cortado.node: node-3}
    ports: ['127.0.0.1:17422:7402/udp', '127.0.0.1:${HTTP_PORT_3:-5002}:7403', '127.0.0.1:${PG_PORT_3:-15434}:5432']
    environment: {<<: *ports, CORTADO_PG_ADVERTISE: '127.0.0.1:${PG_PORT_3:-15434}'}
    volumes:
      - './compose/node-3:/etc/cortado:ro'
      - 'data-3:/data'
      - 'reviver:/run/cortado:ro'

  node-4:
    <<: *node
    hostname: node-4
    labels: {cortado.cluster: 'cortado', cortado.node: node-4}
    ports: ['127.0.0.1:17432:7402/udp', '127.0.0.1:${HTTP_PORT_4:-5003}:7403', '127.0.0.1:${PG_PORT_4:-15435}:5432']
    environment: {<<: *ports, CORTADO_PG_ADVERTISE: '127.0.0.1:${PG_PORT_4:-15435}'}
    volumes:
      - './compose/node-4:/etc/cortado:ro'
      - 'data-4:/data'
      - 'reviver:/run/cortado:ro'

  node-5:
    <<: *node
    hostname: node-5
    labels: {cortado.cluster: 'cortado', cortado.node: node-5}
    ports: ['127.0.0.1:17442:7402/udp', '127.0.0.1:${HTTP_PORT_5:-5004}:7403', '127.0.0.1:${PG_PORT_5:-15436}:5432']
    environment: {<<: *ports, CORTADO_PG_ADVERTISE: '127.0.0.1:${PG_PORT_5:-15436}'}
    volumes:
      - './compose/node-5:/etc/cortado:ro'
      - 'data-5:/data'
      - 'reviver:/run/cortado:ro'

  # Prints the address of the live page, with a token that only reads, and ends.
  page:
    <<: *cortado
    depends_on: [node-1,node-2,node-3,node-4,node-5]
    entrypoint: [/cortado, --cluster, /compose, --own-addresses, --connect, 'node-1:7402,node-2:7402,node-3:7402,node-4:7402,node-5:7402', --timeout, '300']
    command: [init, page, 'http://127.0.0.1:${HTTP_PORT_1:-5000}', --token-file, /data/page.token]
    # Reads the key of the profile, which belongs to the user who calls compose.
    user: '0:0'
    cap_add: [DAC_OVERRIDE]
    healthcheck: {disable: true}
    volumes: ['./compose/client:/compose:ro', 'page:/data']

  # With `--profile events`: makes the stream of events, and publishes synthetic ones. A publisher
  # that is started again goes on under its name.
  events:
    <<: *cortado
    profiles: [events]
    depends_on: {init: {condition: service_completed_successfully}}
    entrypoint: [/cortado, --cluster, /compose, --own-addresses, --connect, 'node-1:7402,node-2:7402,node-3:7402,node-4:7402,node-5:7402']
    command: [events, start, --window, '${WINDOW:-5s}', --regions, '${REGIONS:-norte,sur,centro,este,oeste}']
    user: '0:0'
    cap_add: [DAC_OVERRIDE]
    healthcheck: {disable: true}
    volumes: ['./compose/client:/compose:ro']

  publisher:
    <<: *cortado
    profiles: [events]
    depends_on: {events: {condition: service_completed_successfully}}
    entrypoint: [/cortado, --cluster, /compose, --own-addresses, --connect, 'node-1:7402,node-2:7402,node-3:7402,node-4:7402,node-5:7402', events, publish]
    command: ['--publisher', '${PUBLISHER:-compose}', '--rate', '${RATE:-100}', '--seed', '${SEED:-1}',
      '--duplicates', '${DUPLICATES:-0.01}', '--invalid', '${INVALID:-0.01}', '--out-of-order', '${OUT_OF_ORDER:-1}',
      '--burst-probability', '${BURST_PROBABILITY:-0}', '--burst-size', '${BURST_SIZE:-100}',
      '--regions', '${REGIONS:-norte,sur,centro,este,oeste}']
    user: '0:0'
    cap_add: [DAC_OVERRIDE]
    healthcheck: {disable: true}
    restart: on-failure
    volumes: ['./compose/client:/compose:ro']

volumes:
  page:
  reviver:
  data-1:
  data-2:
  data-3:
  data-4:
  data-5:

#!/usr/bin/env bash
# Writes docker-compose.yml for a cluster of N nodes on one host. The repository has the file for
# five nodes. At its first start, the cluster makes its certificates, its configurations and the
# profile for clients. With a larger N, `docker compose up -d` adds nodes to a running cluster.
#
#   scripts/compose.sh [N]                       5 nodes if not given
#   COMPOSE_DIR=/elsewhere scripts/compose.sh    folder of certificates and profile, not ./compose
#   REVIVER=none scripts/compose.sh              without the service that has the engine's socket
#   IMAGE=registry/cortado scripts/compose.sh    this image, instead of one that is built here
#   COMPOSE_FILE=/elsewhere/c.yml scripts/compose.sh   path of the compose file; - is stdout
#   CLUSTER_NAME, FIRST_PORT, HTTP_PORT, PG_PORT, DOCKER_SOCKET, CORTADO_ALLOW_CHAOS=true: see below
#
# Works with `docker compose` and with docker-compose 1.29.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

nodes=${1:-5}
dir=${COMPOSE_DIR:-./compose}
reviver=${REVIVER:-docker}
name=${CLUSTER_NAME:-cortado}
first_port=${FIRST_PORT:-17402}
# The live page of node-1 is at this port of this host, that of node-2 at the next one, and so on.
http_port=${HTTP_PORT:-5000}
# The same for PostgreSQL clients. A PostgreSQL on this host may have 5432.
pg_port=${PG_PORT:-15432}
socket=${DOCKER_SOCKET:-/var/run/docker.sock}
file=${COMPOSE_FILE:-docker-compose.yml}
# User and group that the image runs as.
node_id=65532

# Compose takes a path without a slash for the name of a volume.
[[ $dir == [./]* ]] || dir=./$dir
[[ $nodes =~ ^[1-9][0-9]*$ ]] || { echo 'usage: scripts/compose.sh [N]' >&2; exit 2; }

port() { echo "127.0.0.1:$((first_port + 10 * ($1 - 1)))"; }
# Compose can't add numbers, so each node has a variable of its own.
http() { echo "127.0.0.1:\${HTTP_PORT_$1:-$((http_port + $1 - 1))}"; }
postgres() { echo "127.0.0.1:\${PG_PORT_$1:-$((pg_port + $1 - 1))}"; }

image() {
    echo "  image: ${IMAGE:-cortado}"
    [[ -n ${IMAGE:-} ]] || echo '  pull_policy: never'
}

build() {
    [[ -z ${IMAGE:-} ]] || return 0
    echo '    # Builds the image of all services if it is missing. Several builds of one tag would collide.'
    # A compose file elsewhere needs the path to here.
    [[ $file == */* ]] && echo "    build: '$PWD'" || echo '    build: .'
}

options=(--name "$name" --nodes "$nodes" --data /data --timing auto --reviver "$reviver")
[[ ${CORTADO_ALLOW_CHAOS:-} != true ]] || options+=(--allow-chaos)
published=$(for ((k = 1; k <= nodes; k++)); do port "$k"; done | paste -sd,)
published_http=$(for ((k = 1; k <= nodes; k++)); do http "$k"; done | paste -sd,)

write() {
    cat <<YAML
# A cluster of $nodes nodes on this host, written by scripts/compose.sh. Run the script again
# instead of editing this file.
#
#   docker compose up           or docker-compose up, from 1.29
#   docker compose logs page    the address of the live page, with a token
#
# To restart all nodes with the programs of this checkout, and keep their data:
#
#   docker compose build && docker compose kill -s SIGINT && docker compose up -d --force-recreate
#
# The live page of node-N is at the port HTTP_PORT_N of this host, by default from $http_port on, and its
# PostgreSQL port at PG_PORT_N, from $pg_port on. If a port is taken, set its variable in the environment
# or in the file .env.
#
# The service init makes certificates, configurations and the profile for clients in $dir,
# unless they exist, prints what it did, and ends. No node has the engine's socket; see
# docs/reference/security.md.

x-cortado: &cortado
$(image)
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

x-node: &node
  <<: *cortado
  depends_on:
    init: {condition: service_completed_successfully}
YAML
    [[ $reviver != docker ]] || echo '    reviver: {condition: service_started}'
    cat <<YAML
  user: '$node_id:$node_id'
  # More than drain_seconds: peers would revive a node that is killed while it hands over.
  stop_grace_period: 30s

# The ports are published on this host's loopback only, so they do without TLS, and a browser opens
# the page without a warning. If you publish them further, set http_cert and remove this permission.
x-ports: &ports {CORTADO_PG_PORT: '5432', CORTADO_HTTP_PLAIN_TEXT: 'true'}

services:
  init:
    <<: *cortado
YAML
    build
    cat <<YAML
    entrypoint: [/cortado, init, --once, --dir, /compose, --seen-as, '$dir']
    command: [$(printf "'%s', " "${options[@]}" --node-group "$node_id")--published, '$published', --published-http, '$published_http']
    # Writes as root into the folder of the user who calls compose, and gives that user all files.
    user: '0:0'
    network_mode: none
    cap_add: [CHOWN, DAC_OVERRIDE]
    healthcheck: {disable: true}
    volumes: ['$dir:/compose']
YAML
    [[ $reviver != docker ]] || cat <<YAML

  # The only service with the engine's socket. It inspects, kills and starts this cluster's nodes when
  # their supervisor asks for that, and does nothing else.
  reviver:
    <<: *cortado
    depends_on: {init: {condition: service_completed_successfully}}
    command: [reviver, --cluster, '$name', --engine, /var/run/docker.sock]
    # Root owns the engine's socket, whose group differs between hosts. The nodes' group gets the new socket.
    user: '0:$node_id'
    network_mode: none
    healthcheck: {disable: true}
    restart: unless-stopped
    volumes: ['$socket:/var/run/docker.sock', 'reviver:/run/cortado']
YAML
    for ((k = 1; k <= nodes; k++)); do
        cat <<YAML

  node-$k:
    <<: *node
    hostname: node-$k
    labels: {cortado.cluster: '$name', cortado.node: node-$k}
    ports: ['$(port "$k"):7402/udp', '$(http "$k"):7403', '$(postgres "$k"):5432']
    environment: {<<: *ports, CORTADO_PG_ADVERTISE: '$(postgres "$k")'}
    volumes:
      - '$dir/node-$k:/etc/cortado:ro'
      - 'data-$k:/data'
YAML
        [[ $reviver != docker ]] || echo "      - 'reviver:/run/cortado:ro'"
    done
    local addresses
    addresses=$(for ((k = 1; k <= nodes; k++)); do echo "node-$k:7402"; done | paste -sd,)
    cat <<YAML

  # Prints the address of the live page, with a token that only reads, and ends.
  page:
    <<: *cortado
    depends_on: [$(for ((k = 1; k <= nodes; k++)); do echo "node-$k"; done | paste -sd,)]
    entrypoint: [/cortado, --cluster, /compose, --own-addresses, --connect, '$addresses', --timeout, '300']
    command: [init, page, 'http://$(http 1)', --token-file, /data/page.token]
    # Reads the key of the profile, which belongs to the user who calls compose.
    user: '0:0'
    cap_add: [DAC_OVERRIDE]
    healthcheck: {disable: true}
    volumes: ['$dir/client:/compose:ro', 'page:/data']

  # With \`--profile events\`: makes the stream of events, and publishes synthetic ones. A publisher
  # that is started again goes on under its name.
  events:
    <<: *cortado
    profiles: [events]
    depends_on: {init: {condition: service_completed_successfully}}
    entrypoint: [/cortado, --cluster, /compose, --own-addresses, --connect, '$addresses']
    command: [events, start, --window, '\${WINDOW:-5s}', --regions, '\${REGIONS:-norte,sur,centro,este,oeste}']
    user: '0:0'
    cap_add: [DAC_OVERRIDE]
    healthcheck: {disable: true}
    volumes: ['$dir/client:/compose:ro']

  publisher:
    <<: *cortado
    profiles: [events]
    depends_on: {events: {condition: service_completed_successfully}}
    entrypoint: [/cortado, --cluster, /compose, --own-addresses, --connect, '$addresses', events, publish]
YAML
    cat <<'YAML'
    command: ['--publisher', '${PUBLISHER:-compose}', '--rate', '${RATE:-100}', '--seed', '${SEED:-1}',
      '--duplicates', '${DUPLICATES:-0.01}', '--invalid', '${INVALID:-0.01}', '--out-of-order', '${OUT_OF_ORDER:-1}',
      '--burst-probability', '${BURST_PROBABILITY:-0}', '--burst-size', '${BURST_SIZE:-100}',
      '--regions', '${REGIONS:-norte,sur,centro,este,oeste}']
YAML
    cat <<YAML
    user: '0:0'
    cap_add: [DAC_OVERRIDE]
    healthcheck: {disable: true}
    restart: on-failure
    volumes: ['$dir/client:/compose:ro']
YAML
    echo
    echo 'volumes:'
    echo '  page:'
    [[ $reviver != docker ]] || echo '  reviver:'
    for ((k = 1; k <= nodes; k++)); do echo "  data-$k:"; done
}

if [[ $file == - ]]; then
    write
    exit
fi
write >"$file"
cat <<TEXT
$nodes nodes in $file
  scripts/image.sh                the image, where none can be fetched
  docker-compose up -d            (or docker compose up -d); the profile will be $dir
  docker-compose logs page        the address of the live page, with a token
  cortado --cluster $dir nodes
TEXT

#!/usr/bin/env bash
# Checks deploy/kubernetes against a real control plane on loopback: a new cluster, and the upgrades from the files
# of releases 0.3.0 and 0.1.2. Pods are admitted and placed on made-up hosts. There is no kubelet, so no pod runs.
#
#   scripts/kubernetes.sh
#
# Needs git, jq, openssl, python3, and `cortado` in BIN (target/release). micromamba installs etcd and Kubernetes below
# target/, unless KUBERNETES_BIN names a folder with etcd, kubectl, kube-apiserver, kube-controller-manager and kube-scheduler.
set -euo pipefail
if [[ $# -gt 0 ]]; then
    sed -n '2,8s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    [[ $1 == --help || $1 == -h ]] && exit 0
    exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=1.34.3 previous=ed6a1c2 released=302e073
programs=$(realpath -m "${BIN:-${CARGO_TARGET_DIR:-target}/release}")
[[ -x $programs/cortado ]] || { echo "$programs lacks cortado: run cargo build --release, or set BIN" >&2 && exit 2; }
tools=$(realpath -m "${CARGO_TARGET_DIR:-target}/kubernetes-$version")
bin=${KUBERNETES_BIN:-$tools/bin}
if [[ -z ${KUBERNETES_BIN:-} && ! -x $bin/kube-apiserver ]]; then
    micromamba create -qy -p "$tools" --override-channels -c conda-forge \
        "kubernetes-server==$version" "kubernetes-client==$version" etcd
fi

work=$(mktemp -d)
pids=()
clean_up() {
    [[ $? -eq 0 ]] || tail -n 5 "$work"/*.log >&2 || true
    for pid in "${pids[@]}"; do
        { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true
    done
    rm -rf "$work"
}
trap clean_up EXIT
trap 'exit 130' INT TERM HUP

# The empty environment keeps the programs away from the caller's clusters and proxies.
start() {
    env -i HOME="$work" "$bin/$1" "${@:2}" >"$work/$1.log" 2>&1 &
    pids+=($!)
}
kubectl() { env -i HOME="$work" "$bin/kubectl" --kubeconfig "$work/config" "$@"; }
apply() { kubectl apply --validate=strict --warnings-as-errors "$@" >/dev/null; }

# await WHAT COMMAND...
await() {
    local deadline=$((SECONDS + 90))
    until "${@:2}" >"$work/await.log" 2>&1; do
        if ((SECONDS > deadline)); then
            echo "FAILED: $1" >&2
            exit 1
        fi
        sleep 0.5
    done
    echo "ok: $1"
}

# holds KIND FILTER: whether the jq filter is true of the list of these objects.
holds() { kubectl get "$1" --output json | jq --exit-status ".items | $2"; }

start_control_plane() {
    local store peer port token
    read -r store peer port < <(python3 -c 'import socket
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
print(*(one.getsockname()[1] for one in sockets))')
    store=http://127.0.0.1:$store peer=http://127.0.0.1:$peer token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" >"$work/tokens"
    openssl genrsa -out "$work/accounts.key" 2048 2>/dev/null
    cat >"$work/config" <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: 'https://127.0.0.1:$port', certificate-authority: apiserver.crt}}]
users: [{name: test, user: {token: '$token'}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: cortado}}]
current-context: test
END
    start etcd --data-dir "$work/etcd" --listen-client-urls "$store" --advertise-client-urls "$store" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer"
    start kube-apiserver --etcd-servers "$store" --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
        --secure-port "$port" --endpoint-reconciler-type none --cert-dir "$work" \
        --token-auth-file "$work/tokens" --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 \
        --service-account-issuer "https://127.0.0.1:$port" --service-account-key-file "$work/accounts.key" \
        --service-account-signing-key-file "$work/accounts.key" --disable-admission-plugins TaintNodesByCondition \
        --feature-gates PodTopologyLabelsAdmission=true
    await "$("$bin/kube-apiserver" --version) is ready" kubectl get --raw /readyz
    local common=(--kubeconfig "$work/config" --secure-port 0 --leader-elect=false)
    start kube-scheduler "${common[@]}"
    start kube-controller-manager "${common[@]}" --flex-volume-plugin-dir "$work/plugins" \
        --controllers statefulset,serviceaccount,disruption,garbagecollector,persistentvolume-binder,pvc-protection
}

# Most hosts are in one zone, so spreading over hosts alone does not spread over zones.
make_hosts_and_volumes() {
    for host in a{1..8} b{1..2} c{1..2}; do
        cat <<END
---
apiVersion: v1
kind: Node
metadata:
  name: $host
  labels: {kubernetes.io/hostname: $host, topology.kubernetes.io/zone: ${host:0:1}}
status: {capacity: {cpu: 4, memory: 16Gi, pods: 10}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $host}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 10Gi}, csi: {driver: none.invalid, volumeHandle: $host}}
END
    done | apply --filename -
}

# Without a kubelet, nothing confirms the end of a pod.
delete_pods() { kubectl delete pod --force "$@" >"$work/delete.log" 2>&1; }
claims() { kubectl get pvc --output json | jq --compact-output '[.items[] | [.metadata.uid, .spec.volumeName]]'; }
await_placement() { await 'five pods are on five hosts' holds pods '[.[].spec.nodeName | values] | unique | length == 5'; }

check_pods() {
    await_placement
    await 'each pod has only its own secret and claim' holds pods 'all(
        ([.spec.volumes[] | "\(.secret.secretName // .persistentVolumeClaim.claimName)-0"] | sort)
        == ["data-" + .metadata.name, .metadata.name])'
    await "each pod names its host's zone" holds pods 'all(.spec.nodeName[:1] == .metadata.labels[
        .spec.containers[0].env[] | select(.name == "CORTADO_ZONE").valueFrom.fieldRef.fieldPath | split("\u0027")[1]])
        and all(any(.spec.containers[0].env[]; .name == "CORTADO_ZONE"))'
    await 'the disruption budget covers all pods' holds pdb '.[0].status | .expectedPods == 5 and .desiredHealthy == 4'
    await 'a service has the PostgreSQL port' holds services 'any(.[].spec.ports[]; .targetPort == 5432 and .protocol == "TCP")'
    await 'a service has the HTTP port' holds services 'any(.[].spec.ports[]; .targetPort == 7403 and .protocol == "TCP")'
    await 'pods are set to serve HTTP and to stop without a drain' holds pods \
        'all(.spec.containers[0].env | from_entries | .CORTADO_HTTP_BIND == "0.0.0.0" and .CORTADO_NO_DRAIN == "true")'
}

remove_cluster() {
    kubectl delete statefulsets,services,pdb,secrets --all >/dev/null
    delete_pods --all
    kubectl delete pvc --all --timeout 90s >/dev/null
    # Released volumes are bound to no new claim.
    kubectl delete pv --all --wait=false >/dev/null
    kubectl get pv --output name | xargs "$bin/kubectl" --kubeconfig "$work/config" patch --type merge \
        --patch '{"metadata":{"finalizers":null}}' >/dev/null
    make_hosts_and_volumes
}

restart() { env -i HOME="$work" PATH="$programs:$bin:$PATH" KUBECONFIG="$work/config" "$new/restart.sh" "$work/c"; }
secret() { kubectl get secret "$1" --output json | jq --raw-output --arg file "$2" '.data[$file] | @base64d'; }

# Whether a client that trusts the cluster's authority accepts a node's certificate under the names of its pod and its service.
is_certified() {
    local name
    for name in cortado.cortado.svc "$1-0.nodes.cortado.svc" localhost; do
        secret "$1" node.pem | openssl verify -x509_strict -purpose sslserver -CAfile "$work/c/ca.pem" -verify_hostname "$name" || return
    done
    [[ $(secret "$1" node.key | openssl pkey -pubout) == "$(secret "$1" node.pem | openssl x509 -noout -pubkey)" ]]
}

start_control_plane
make_hosts_and_volumes
new=$work/new old=$work/deploy/kubernetes
cp -r deploy/kubernetes "$new"
git archive "$released" deploy/kubernetes | tar -x -C "$work"
sed -i 's/# - outside/- outside/' {"$new","$old"}/kustomization.yaml

echo 'A new cluster'
apply --kustomize "$new"
check_pods
await 'the zones have 1, 2 and 2 pods' holds pods 'group_by(.spec.nodeName[:1]) | map(length) | sort == [1, 2, 2]'
kubectl get nodes --output json | jq --raw-output '.items[].metadata.name' >"$work/hosts"
kubectl get pods --output json | jq --raw-output '.items[1:][].spec.nodeName' >"$work/taken"
mapfile -t others < <(grep -vxFf "$work/taken" "$work/hosts")
kubectl cordon "${others[@]}" >/dev/null
delete_pods node-1-0
await 'a pod waits rather than share a host' holds pods 'any(.[].status.conditions[]?; .message // "" | contains("anti-affinity"))'
kubectl uncordon "${others[@]}" >/dev/null
remove_cluster

echo 'restart.sh, from the files of 0.3.0'
mkdir "$work/previous"
git archive "$previous" deploy/kubernetes | tar -x -C "$work/previous"
"$programs/cortado" init --dir "$work/c" --data /data --hosts "$(echo node-{1..5}-0.nodes.cortado.svc | tr ' ' ,)" >/dev/null
for n in {1..5}; do
    kubectl create secret generic "node-$n" --from-file="$work/c/node-$n" >/dev/null
done
own=$({ echo 'slots = 8 # only in the secret' && secret node-2 node.toml; } | base64 --wrap 0)
kubectl patch secret node-2 --patch "{\"data\":{\"node.toml\":\"$own\"}}" >/dev/null
apply --kustomize "$work/previous/deploy/kubernetes"
await_placement
before=$(claims)
sed -i 's/newTag: .*/newTag: next/' "$new/kustomization.yaml"
restart >"$work/restart.log" 2>&1 &
restarting=$!
await 'all pods end together' holds pods 'map(.metadata.deletionTimestamp | values) | length == 5'
delete_pods --all
check_pods
await 'the pods have the new image' holds pods 'all(.spec.containers[0].image == "cortado:next")'
for n in {1..5}; do
    await "node-$n has a certificate for its names" is_certified "node-$n"
    kubectl patch pod "node-$n-0" --subresource status --patch '{"status":{"conditions":[{"type":"Ready","status":"True"}]}}' >/dev/null
done
wait "$restarting"
await "the operator's setting is kept" grep -qx 'slots = 8 # only in the secret' <<<"$(secret node-2 node.toml)"
await 'the claims and their volumes are the same' test "$(claims)" = "$before"
remove_cluster

echo 'From the files of 0.1.2'
apply --kustomize "$old"
await 'the old pods are placed' holds pods '[.[].spec.nodeName | values] | length == 5'
before=$(claims)
kubectl delete statefulset node --cascade=orphan --timeout 90s >/dev/null
for n in {1..5}; do
    delete_pods "node-$n"
    apply --kustomize "$new" --selector "app.kubernetes.io/instance=node-$n"
    await "only node-$n is replaced" holds pods \
        "length == 5 and (map(select(.spec.nodeName and (.metadata.name | endswith(\"-0\")))) | length == $n)"
done
apply --kustomize "$new"
check_pods
await 'the claims and their volumes are the same' test "$(claims)" = "$before"
echo 'Kubernetes accepts the files. No pod has run.'

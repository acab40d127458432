#!/usr/bin/env bash
# Applies the files in this folder, renews the settings and certificates in the nodes' secrets, and restarts all pods
# together, without a drain. To upgrade, first set the new image in kustomization.yaml, and install the new `cortado` here.
#
#   restart.sh DIR    DIR is the folder of `cortado init`
#
# It uses kubectl's current context, and is safe to run again.
set -euo pipefail
if [[ $# -ne 1 || $1 == -* ]]; then
    sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"
    [[ ${1:-} == --help || ${1:-} == -h ]] && exit 0
    exit 2
fi
dir=$1 files=$(dirname "${BASH_SOURCE[0]}")
namespace=$(sed -n 's/^namespace: *//p' "$files/kustomization.yaml")
ours=app.kubernetes.io/name=cortado
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

kubectl() { command kubectl --namespace "$namespace" "$@"; }

# A pod that may not return to its host, and whose volume is there, would stay away.
check_hosts() {
    local shared wanted
    shared=$(kubectl get pods --selector "$ours" --output 'jsonpath={range .items[*]}{.spec.nodeName}{"\n"}{end}' | sort | uniq -d)
    wanted=$(kubectl kustomize "$files")
    if [[ -n $shared && $wanted == *requiredDuringScheduling* ]]; then
        echo "restart: several nodes run on ${shared//$'\n'/, }, and are lost together. Move all but one to other hosts" \
            "(kubectl cordon, then delete the pod), or remove podAntiAffinity from nodes.yaml. Nothing has changed." >&2
        exit 1
    fi
}

# renew NODE: renews a copy of the node's secret, which holds the operator's own settings, and puts back what has changed.
renew() {
    local node=$1 copy=$work/$1 file names changes=''
    mkdir "$copy"
    for file in node.toml node.pem peer-ca.pem; do
        kubectl get secret "$node" --output "jsonpath={.data.${file//./\\.}}" | base64 --decode >"$copy/$file"
    done
    # The old key stays in its secret.
    : >"$copy/node.key"
    cp -R "$copy" "$copy.old"
    names=$(kubectl get statefulset "$node" \
        --output 'jsonpath={.spec.template.spec.containers[0].env[?(@.name=="CORTADO_HTTP_HOSTS")].value}')
    names=${names:-localhost}
    cortado init renew --dir "$dir" --http-hosts "${names//\$(POD_NAME)/$node-0}" "$copy"
    for file in node.toml node.key node.pem; do
        cmp -s "$copy.old/$file" "$copy/$file" || changes+=",\"$file\":\"$(base64 <"$copy/$file" | tr -d '\n')\""
    done
    if [[ -n $changes ]]; then
        echo "{\"data\":{${changes#,}}}" >"$work/patch"
        kubectl patch secret "$node" --type merge --patch-file "$work/patch" >/dev/null
    fi
}

check_hosts
# This restarts nothing: a StatefulSet here replaces its pod only when that is deleted.
kubectl apply --kustomize "$files" >/dev/null
listed=$(kubectl get statefulsets \
    --output 'jsonpath={.items[?(@.spec.template.metadata.labels.app\.kubernetes\.io/name=="cortado")].metadata.name}')
read -ra nodes <<<"$listed"
pods=()
for node in "${nodes[@]}"; do
    renew "$node"
    pods+=("pod/$node-0")
done
# A StatefulSet makes its pod from the last template that its controller has seen.
for node in "${nodes[@]}"; do
    generation=$(kubectl get statefulset "$node" --output 'jsonpath={.metadata.generation}')
    kubectl wait "statefulset/$node" --for "jsonpath={.status.observedGeneration}=$generation" --timeout 60s >/dev/null
done

kubectl delete "${pods[@]}" --ignore-not-found --timeout 120s
for pod in "${pods[@]}"; do
    kubectl wait "$pod" --for create --timeout 120s >/dev/null
done
kubectl wait "${pods[@]}" --for condition=Ready --timeout 600s

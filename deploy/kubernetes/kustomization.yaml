# A cluster of five nodes: kubectl apply --kustomize deploy/kubernetes
#
# It needs the secrets node-1 to node-5, five hosts, and Kubernetes 1.31 or later; see docs/guides/deploying.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cortado
resources:
  - namespace.yaml
  - services.yaml
  - disruption-budget.yaml
  - members.yaml
  # - outside.yaml
patches:
  - path: nodes.yaml
    target: {kind: StatefulSet}
images:
  # Name of your image; scripts/image.sh or `docker build` makes it.
  - name: cortado
    newName: cortado
    newTag: latest

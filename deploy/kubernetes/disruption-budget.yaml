apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: node
spec:
  # All nodes of members.yaml but one, since two of three copies must be reachable. Each pod has a StatefulSet of its
  # own, and Kubernetes supports `maxUnavailable` and percentages only for the pods of one controller.
  minAvailable: 4
  # A node that is not ready serves no clients, so it must not prevent the draining of its host.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cortado

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: node
spec:
  # Two of three copies must be reachable.
  maxUnavailable: 1
  # A node that is not ready serves no clients, so it must not prevent the draining of its host.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cortado

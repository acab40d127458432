# Gives the pods names (node-1-0.nodes.cortado.svc and so on) for membership and data between nodes.
apiVersion: v1
kind: Service
metadata:
  name: nodes
spec:
  clusterIP: None
  # Nodes look each other up while they start, before they are ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cortado
  ports:
    - name: gossip
      protocol: UDP
      port: 7400
    - name: peers
      protocol: UDP
      port: 7401
---
# The address cortado.cortado.svc:7402 for clients inside of Kubernetes: any ready node returns the
# addresses of all nodes. HTTPS is at port 7403, and the PostgreSQL port at 5432.
apiVersion: v1
kind: Service
metadata:
  name: cortado
spec:
  # A dataset that is uploaded over HTTP is on one node only, and a request to cancel must reach the node of its query.
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: cortado
  ports:
    - name: clients
      protocol: UDP
      port: 7402
    - name: http
      protocol: TCP
      appProtocol: https
      port: 7403
    - name: postgres
      protocol: TCP
      port: 5432

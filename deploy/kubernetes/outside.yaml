# For clients outside of Kubernetes: each node gets a UDP port, open on every host. A client must
# reach each node; `cortado init --published` writes the addresses into its profile. See
# docs/guides/deploying.md.
apiVersion: v1
kind: Service
metadata:
  name: outside-1
  labels:
    app.kubernetes.io/instance: node-1
spec:
  type: NodePort
  selector:
    app.kubernetes.io/instance: node-1
  ports:
    - name: clients
      protocol: UDP
      port: 7402
      nodePort: 30741
---
apiVersion: v1
kind: Service
metadata:
  name: outside-2
  labels:
    app.kubernetes.io/instance: node-2
spec:
  type: NodePort
  selector:
    app.kubernetes.io/instance: node-2
  ports:
    - name: clients
      protocol: UDP
      port: 7402
      nodePort: 30742
---
apiVersion: v1
kind: Service
metadata:
  name: outside-3
  labels:
    app.kubernetes.io/instance: node-3
spec:
  type: NodePort
  selector:
    app.kubernetes.io/instance: node-3
  ports:
    - name: clients
      protocol: UDP
      port: 7402
      nodePort: 30743
---
apiVersion: v1
kind: Service
metadata:
  name: outside-4
  labels:
    app.kubernetes.io/instance: node-4
spec:
  type: NodePort
  selector:
    app.kubernetes.io/instance: node-4
  ports:
    - name: clients
      protocol: UDP
      port: 7402
      nodePort: 30744
---
apiVersion: v1
kind: Service
metadata:
  name: outside-5
  labels:
    app.kubernetes.io/instance: node-5
spec:
  type: NodePort
  selector:
    app.kubernetes.io/instance: node-5
  ports:
    - name: clients
      protocol: UDP
      port: 7402
      nodePort: 30745

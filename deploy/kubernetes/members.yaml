# A claim and a StatefulSet for each node; nodes.yaml adds the rest. The pods of one StatefulSet would
# all mount the same secrets, so every pod and its host would get the keys of all nodes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-node-1, labels: {app.kubernetes.io/instance: node-1}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: node-1, labels: {app.kubernetes.io/instance: node-1}}
spec:
  selector: {matchLabels: {app.kubernetes.io/instance: node-1}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: node-1}}
    spec:
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-node-1}}
        - {name: secret, secret: {secretName: node-1}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-node-2, labels: {app.kubernetes.io/instance: node-2}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: node-2, labels: {app.kubernetes.io/instance: node-2}}
spec:
  selector: {matchLabels: {app.kubernetes.io/instance: node-2}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: node-2}}
    spec:
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-node-2}}
        - {name: secret, secret: {secretName: node-2}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-node-3, labels: {app.kubernetes.io/instance: node-3}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: node-3, labels: {app.kubernetes.io/instance: node-3}}
spec:
  selector: {matchLabels: {app.kubernetes.io/instance: node-3}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: node-3}}
    spec:
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-node-3}}
        - {name: secret, secret: {secretName: node-3}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-node-4, labels: {app.kubernetes.io/instance: node-4}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: node-4, labels: {app.kubernetes.io/instance: node-4}}
spec:
  selector: {matchLabels: {app.kubernetes.io/instance: node-4}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: node-4}}
    spec:
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-node-4}}
        - {name: secret, secret: {secretName: node-4}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-node-5, labels: {app.kubernetes.io/instance: node-5}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: node-5, labels: {app.kubernetes.io/instance: node-5}}
spec:
  selector: {matchLabels: {app.kubernetes.io/instance: node-5}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: node-5}}
    spec:
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-node-5}}
        - {name: secret, secret: {secretName: node-5}}

# The pods have the names of the nodes, node-1 to node-5. A pod uses the configuration and the
# certificate that `cortado init` made for the node of its name.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: node
spec:
  serviceName: nodes
  # The number given to `cortado init`; to change it, see docs/guides/deploying.md.
  replicas: 5
  ordinals:
    start: 1
  # After a power cut all nodes start at once: none can serve alone.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  # Time for a restarted node to get the entries that it missed, before the next one is stopped.
  minReadySeconds: 30
  selector:
    matchLabels:
      app.kubernetes.io/name: cortado
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cortado
    spec:
      # More than `drain_seconds`: SIGTERM hands everything over.
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
        # Two nodes on one host are lost together. Use DoNotSchedule if there are enough hosts.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cortado
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: node
          image: cortado
          imagePullPolicy: IfNotPresent
          args: [--config, '/etc/cortado/$(POD_NAME)/node.toml']
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CORTADO_ADVERTISE
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: gossip
              protocol: UDP
              containerPort: 7400
            - name: peers
              protocol: UDP
              containerPort: 7401
            - name: clients
              protocol: UDP
              containerPort: 7402
          # `health` asks no other node, so that a cut network restarts no node.
          startupProbe:
            exec:
              command: [/cortado-node, health, --data, /data]
            periodSeconds: 2
            timeoutSeconds: 4
            failureThreshold: 30
          readinessProbe:
            exec:
              command: [/cortado-node, health, --ready, --data, /data]
            periodSeconds: 2
            timeoutSeconds: 4
            failureThreshold: 2
          livenessProbe:
            exec:
              command: [/cortado-node, health, --data, /data]
            periodSeconds: 5
            timeoutSeconds: 4
            failureThreshold: 3
          # No limit of the processor: a throttled node answers late and is marked as down.
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
            limits:
              # Half is for jobs, and an eighth for each process that reads a client's files.
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            # The whole volume, because Kubernetes never updates a mounted part of one. So each pod can
            # read the keys of all nodes; see docs/reference/security.md.
            - name: nodes
              mountPath: /etc/cortado
              readOnly: true
      volumes:
        - name: nodes
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: node-1
                  items:
                    - {key: node.toml, path: node-1/node.toml}
                    - {key: node.pem, path: node-1/node.pem}
                    - {key: node.key, path: node-1/node.key}
                    - {key: peer-ca.pem, path: node-1/peer-ca.pem}
                    - {key: client-ca.pem, path: node-1/client-ca.pem}
              - secret:
                  name: node-2
                  items:
                    - {key: node.toml, path: node-2/node.toml}
                    - {key: node.pem, path: node-2/node.pem}
                    - {key: node.key, path: node-2/node.key}
                    - {key: peer-ca.pem, path: node-2/peer-ca.pem}
                    - {key: client-ca.pem, path: node-2/client-ca.pem}
              - secret:
                  name: node-3
                  items:
                    - {key: node.toml, path: node-3/node.toml}
                    - {key: node.pem, path: node-3/node.pem}
                    - {key: node.key, path: node-3/node.key}
                    - {key: peer-ca.pem, path: node-3/peer-ca.pem}
                    - {key: client-ca.pem, path: node-3/client-ca.pem}
              - secret:
                  name: node-4
                  items:
                    - {key: node.toml, path: node-4/node.toml}
                    - {key: node.pem, path: node-4/node.pem}
                    - {key: node.key, path: node-4/node.key}
                    - {key: peer-ca.pem, path: node-4/peer-ca.pem}
                    - {key: client-ca.pem, path: node-4/client-ca.pem}
              - secret:
                  name: node-5
                  items:
                    - {key: node.toml, path: node-5/node.toml}
                    - {key: node.pem, path: node-5/node.pem}
                    - {key: node.key, path: node-5/node.key}
                    - {key: peer-ca.pem, path: node-5/peer-ca.pem}
                    - {key: client-ca.pem, path: node-5/client-ca.pem}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi

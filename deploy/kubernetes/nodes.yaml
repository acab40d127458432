# What all nodes have in common: a patch for each StatefulSet in members.yaml.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: node
spec:
  serviceName: nodes
  replicas: 1
  # A change of this file restarts nothing. restart.sh restarts all nodes together; or delete one pod at a time.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: cortado
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cortado
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
        # Use DoNotSchedule if all hosts have this label and each zone has room.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: cortado
      # Two nodes on one host are lost together, so a pod waits for a host of its own. Remove this only for a trial.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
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
          args: [--config, /etc/cortado/node.toml]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: CORTADO_ADVERTISE
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            # From 1.35 on, Kubernetes copies this label from the host. Without it, `zone` in node.toml holds.
            - name: CORTADO_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # A pod returns with its volume, so its data need not move.
            - name: CORTADO_NO_DRAIN
              value: 'true'
            # So HTTP and the PostgreSQL port have TLS, with the certificate in the node's secret.
            - name: CORTADO_HTTP_BIND
              value: 0.0.0.0
            # restart.sh puts these names into the certificates.
            - name: CORTADO_HTTP_HOSTS
              value: cortado,cortado.cortado,cortado.cortado.svc,cortado.cortado.svc.cluster.local,$(POD_NAME).nodes.cortado.svc
            - name: CORTADO_PG_PORT
              value: '5432'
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
            - name: http
              protocol: TCP
              containerPort: 7403
            - name: postgres
              protocol: TCP
              containerPort: 5432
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
            # The whole volume, because Kubernetes never updates a mounted part of one.
            - name: secret
              mountPath: /etc/cortado
              readOnly: true
      volumes:
        - name: secret
          secret:
            defaultMode: 0440

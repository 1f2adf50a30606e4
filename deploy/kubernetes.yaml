# Three nodes that stay in sync as equals. docs/operate/fleet-deploy.md has the commands.
apiVersion: v1
kind: Service
metadata:
  name: skerry-clients
  labels: { app: skerry }
spec:
  # Only nodes that are ready get requests.
  selector: { app: skerry }
  ports:
    - name: http
      port: 8800
---
apiVersion: v1
kind: Service
metadata:
  # By it the nodes find each other, and each has a name: skerry-0.skerry.
  name: skerry
  labels: { app: skerry }
spec:
  clusterIP: None
  # Nodes link with each other before they are ready.
  publishNotReadyAddresses: true
  selector: { app: skerry }
  ports:
    - name: http
      port: 8800
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: skerry
  labels: { app: skerry }
spec:
  serviceName: skerry
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: skerry }
  template:
    metadata:
      labels: { app: skerry }
    spec:
      # Kubernetes would set SKERRY_PORT to the address of the Service.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: skerry }
      containers:
        - name: skerry
          image: skerry
          env:
            - name: SKERRY_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: SKERRY_ADVERTISE
              value: $(SKERRY_ID).skerry:8800
            # The same list for all: a node knows its own address.
            - name: SKERRY_PEER
              value: skerry-0.skerry:8800,skerry-1.skerry:8800,skerry-2.skerry:8800
            - name: SKERRY_BACKUP_DIR
              value: /backup
            - name: SKERRY_TOKEN_FILE
              value: /etc/skerry/tokens.json
            - name: SKERRY_SECRET_FILE
              value: /etc/skerry/secret
          ports:
            - name: http
              containerPort: 8800
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            timeoutSeconds: 5
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: backups, mountPath: /backup }
            - { name: access, mountPath: /etc/skerry, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: access
          secret: { secretName: skerry, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
    # It holds 14 compressed copies of the data.
    - metadata:
        name: backups
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 50Gi

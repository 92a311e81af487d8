# Three nodes as a StatefulSet. First set the storage class, and replace REGISTRY/fastpaca and its
# tag with an image that you have built (docs/kubernetes.md). Then:
#
#   kubectl create namespace fastpaca
#   kubectl -n fastpaca create secret generic fastpaca \
#     --from-literal=cluster-secret="$(openssl rand -hex 32)" --from-literal=api-key="$(openssl rand -hex 32)"
#   kubectl -n fastpaca apply -f deploy/kubernetes.yaml
#   kubectl -n fastpaca rollout status statefulset/fastpaca
#
# To switch to the Helm chart, with about a minute of downtime and the same volumes and secret:
#
#   kubectl -n fastpaca delete -f deploy/kubernetes.yaml
#   helm install fastpaca deploy/helm/fastpaca -n fastpaca --set secret.existing=fastpaca \
#     --set-string image.repository=REGISTRY/fastpaca,image.tag=TAG

# Between nodes: one name that resolves to all pods, ready or not, because nobody is ready before the nodes have
# found one another; and a name for each pod, which stays when its address changes.
apiVersion: v1
kind: Service
metadata:
  name: fastpaca-peers
  labels: {app.kubernetes.io/name: fastpaca}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: fastpaca}
  ports:
    - {name: http, port: 4000, targetPort: http}
    - {name: metrics, port: 4001, targetPort: metrics}
---
# For clients: any node that is ready serves any request.
apiVersion: v1
kind: Service
metadata:
  name: fastpaca
  labels: {app.kubernetes.io/name: fastpaca}
spec:
  selector: {app.kubernetes.io/name: fastpaca}
  ports:
    - {name: http, port: 4000, targetPort: http}
---
# A drained machine takes one node at a time. The cluster lives with one node away, not with two.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fastpaca
  labels: {app.kubernetes.io/name: fastpaca}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: fastpaca}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fastpaca
  labels: {app.kubernetes.io/name: fastpaca}
spec:
  serviceName: fastpaca-peers
  replicas: 3
  # All at once: the first pod is not ready before it has seen the others.
  podManagementPolicy: Parallel
  # One by one, each ready (recovered, with a quorum, caught up) for a moment before the next.
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  # Scaling down keeps the disks. A node is drained first, then scaled away, then its claim deleted by hand.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: fastpaca}
  template:
    metadata:
      labels: {app.kubernetes.io/name: fastpaca}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "4001"
        prometheus.io/path: /metrics
    spec:
      # Serve on (FASTPACA_SHUTDOWN_DELAY_MS), hand over leaderships and finish replies (FASTPACA_SHUTDOWN_TIMEOUT_MS,
      # 5 min), sync the log, before the kill.
      terminationGracePeriodSeconds: 345
      automountServiceAccountToken: false
      enableServiceLinks: false # they would set FASTPACA_PORT and the like
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        # Never two nodes on one machine. On a test cluster with fewer machines, say ScheduleAnyway and remove minDomains.
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          minDomains: 64 # at least replicas; without it, two machines would get 2+1 pods
          labelSelector: {matchLabels: {app.kubernetes.io/name: fastpaca}}
        # Zones where there are some; they must be near, every write crosses them.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: fastpaca}}
      containers:
        - name: fastpaca
          image: REGISTRY/fastpaca:v0.13.0
          ports:
            - {name: http, containerPort: 4000}
            - {name: metrics, containerPort: 4001}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: FASTPACA_NODE_NAME
              value: $(POD_NAME)
            # Kubernetes sets this label since 1.35. Without it, only three pods survive the loss of a zone.
            - name: FASTPACA_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            # The names of pods and of all of them, relative to the namespace (the resolver's search path completes them).
            - name: FASTPACA_ADVERTISE
              value: $(POD_NAME).fastpaca-peers:4000
            - name: FASTPACA_CLUSTER_SEED
              value: fastpaca-peers:4000
            - name: FASTPACA_CLUSTER_SIZE
              value: "3"
            # A pod that stops gets requests until every machine and ingress has taken it off its list.
            - name: FASTPACA_SHUTDOWN_DELAY_MS
              value: "5000"
            # /metrics needs no key, so it stays off the clients' port.
            - name: FASTPACA_METRICS_LISTEN
              value: ":4001"
            - name: FASTPACA_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: fastpaca, key: cluster-secret}}
            - name: FASTPACA_CLUSTER_SECRET_PREVIOUS
              valueFrom: {secretKeyRef: {name: fastpaca, key: cluster-secret-previous, optional: true}}
            - name: FASTPACA_RETIRED_SECRETS
              valueFrom: {secretKeyRef: {name: fastpaca, key: retired-secrets, optional: true}}
            - name: FASTPACA_API_KEY
              valueFrom: {secretKeyRef: {name: fastpaca, key: api-key}}
            - name: FASTPACA_TOKEN_SECRET
              valueFrom: {secretKeyRef: {name: fastpaca, key: token-secret, optional: true}}
          # The port opens when the log is read. 10 minutes are for the log of a large node.
          startupProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # Lives: the process answers. It says nothing about peers: restarting a node does not bring back another.
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: "2", memory: 4Gi}
            # No limit of cpu: throttling looks like a hanging node. The memory's limit sets FASTPACA_MEMORY_LIMIT_BYTES.
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: fastpaca-tmp, mountPath: /tmp} # for import and export
      volumes:
        - {name: fastpaca-tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # A local or provisioned-IOPS SSD: every write waits for an fsync on two of three nodes.
        # storageClassName: fast-ssd
        resources:
          requests: {storage: 50Gi}

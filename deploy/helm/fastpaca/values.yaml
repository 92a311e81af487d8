# Three nodes. See docs/kubernetes.md, docs/upgrades.md and docs/scaling.md.

# 1, or 3 and more. With two, the loss of either stops both. Before you lower it, drain the node
# with the highest number, and go down one by one.
replicas: 3

# Required: an image that you have built (docs/kubernetes.md).
image:
  repository: ""
  tag: "" # default: the chart's appVersion
  pullPolicy: ""
  pullSecrets: [] # names

# Required: the name of a secret that you have created. The chart creates none, so that no render or
# rollback changes it. Its keys are cluster-secret, which authenticates the nodes, api-key for the
# clients, and optionally token-secret, which signs tokens for browsers (FASTPACA_TOKEN_SECRET).
# A rotation adds cluster-secret-previous and retired-secrets (docs/rotation.md).
secret:
  existing: ""
  # Pods do not start if the secret lacks api-key, because every pod of the cluster would then be an admin.
  # Set this to true for a cluster without authentication, or with only named keys.
  optionalApiKey: false

# Name of a secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. The certificate is
# for server and client use and has these names, if the release is "fastpaca":
# *.fastpaca-peers (the nodes), fastpaca and fastpaca.NAMESPACE.svc (for clients).
# Renewed files take effect without a restart.
tls:
  secret: ""
  # allow, prefer (the default) or require. On a running cluster, go through them in this order, with
  # one upgrade each.
  mode: ""

# docs/archive.md
archive:
  enabled: false
  adapter: postgres # or s3; then also set FASTPACA_ARCHIVE_FLUSH_INTERVAL_MS: 60000 in settings
  # Name of a secret whose keys become variables: DATABASE_URL, or AWS_ACCESS_KEY_ID and
  # AWS_SECRET_ACCESS_KEY.
  secret: ""
  # true: the nodes get only those keys, as files, and follow their changes without a restart.
  mountSecret: false
  s3:
    bucket: ""
    prefix: fastpaca/
    endpoint: "" # default: AWS
    region: ""

# A CronJob that runs fastpaca backup (docs/backup.md). Set s3.url or claim.
backup:
  enabled: false
  schedule: "0 2 * * *" # UTC
  keep: 14
  claim: "" # name of an existing PersistentVolumeClaim
  s3:
    url: "" # s3://BUCKET/PREFIX
    secret: "" # name of a secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    endpoint: "" # default: AWS
    region: ""
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 2Gi}

# A Job that restores the newest backup of backup.s3.url or backup.claim to the first node's volume.
# No node runs while it is enabled. Follow docs/kubernetes.md, "Restore".
restore:
  enabled: false
  flags: [] # of fastpaca restore: --backup=ID, --skip-corrupt or --from-archive

# Other variables of docs/configuration.md, such as FASTPACA_TAIL_KEEP: 2000
settings: {}

# More variables for all pods, as in a pod's env. Use it for a proxy, or for a value from a secret:
#   - {name: FASTPACA_OPENAI_API_KEY, valueFrom: {secretKeyRef: {name: openai, key: api-key}}}
extraEnv: []

# Files for all pods, such as FASTPACA_API_KEYS_FILE or a database's CA:
#   extraVolumes: [{name: keys, secret: {secretName: fastpaca-keys}}]
#   extraVolumeMounts: [{name: keys, mountPath: /keys, readOnly: true}]
# Do not use subPath, which never sees a changed file.
extraVolumes: []
extraVolumeMounts: []

# Messages may use 60% of the memory limit; see docs/deployment.md, "Size a node". There is no CPU
# limit, because a throttled node looks like one that hangs.
resources:
  requests: {cpu: "2", memory: 4Gi}
  limits: {memory: 4Gi}

# Every write waits for an fsync on two of three nodes: use a local or provisioned-IOPS SSD.
# Kubernetes refuses changes: enlarge the claims themselves.
storage:
  size: 50Gi
  className: "" # default: the cluster's

# A pod that stops serves on for delayMs, until all load balancers know. Then it has timeoutMs to
# finish requests and the replies of models. The pod's grace period follows from both.
shutdown:
  delayMs: 5000
  # timeoutMs: 60000 # default: 15 s, and 5 minutes for the replies of a cluster node

service:
  type: ClusterIP
  annotations: {}
  appProtocol: "" # of port 4000 in both Services; with Istio, set it to tcp

podDisruptionBudget:
  enabled: true

# /metrics needs no key, so it has a port that the clients' Service does not expose. 0 serves it on
# the clients' port.
metrics:
  port: 4001

# Only the server's ports are open. With clients, the API is open only to them and to the nodes.
# The metrics port is open to scrapers, by default the same as clients:
#   - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}
networkPolicy:
  enabled: true
  clients: []
  scrapers: []

# For the Prometheus operator. Without it, pods have the annotations prometheus.io/scrape.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {} # those that your Prometheus selects, such as release: kube-prometheus-stack
  metricRelabelings: []

# The alerts of docs/monitoring.md, for the Prometheus operator. They cover every cluster that
# Prometheus scrapes, so enable them in one release only.
prometheusRule:
  enabled: false
  labels: {} # as for serviceMonitor

# The dashboard, as a ConfigMap with the label grafana_dashboard, which Grafana's sidecar loads.
dashboard:
  enabled: false

# Alerts and dashboard name pages of the manual. To make those links, set this to the URL of
# the directory that contains your copy of docs/, such as https://git.example.com/fastpaca/blob/main
manualUrl: ""

# DoNotSchedule: a pod waits rather than share a machine, or fill zones unevenly. ScheduleAnyway:
# it shares. Zones must be near, because every write crosses them.
spread:
  machines: DoNotSchedule
  zones: ScheduleAnyway

# For the nodes and the restore.
priorityClassName: ""
affinity: {}

# For all pods: the nodes, the backup and the restore.
serviceAccountName: "" # an existing one, such as one with a role for S3
nodeSelector: {}
tolerations: []
podAnnotations: {}
podLabels: {}

# Each replaces its whole default in templates/_pod.tpl: user and group 65532, no capabilities, and a
# read-only root file system. OpenShift assigns the user and group itself:
#   podSecurityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
podSecurityContext: {}
securityContext: {} # of the container

image:
  repository: registry.example.org/cpnode
  tag: "" # the chart's version
  pullSecrets: []

objectStore:
  url: "" # required: s3://bucket/prefix, gs://bucket/prefix or azblob://container/prefix
  endpoint: "" # for a service other than the cloud's own
  # Without workload identity: an access key ID or Azure account, and a Secret whose key "secret" holds its secret key.
  accessKey: ""
  existingSecret: ""

# Further keys of docs/configuration.md for nodes and brokers, such as log.retention.hours: 168.
config: {}

# After the loss of all volumes: the lost cluster's ID, which the waiting nodes log. It may stay set afterwards.
# If the nodes once found that cluster running, they ignore its ID until they have been started without it.
restoreClusterId: ""

serviceAccount:
  create: true
  name: "" # the release's name
  annotations: {} # for workload identity, such as eks.amazonaws.com/role-arn

# For the pods of nodes and brokers.
podLabels: {}
extraEnv: []
extraSecrets: [] # names of Secrets whose keys become files in /etc/cpnode

nodes:
  replicas: 3 # a later change needs cpnode cluster join or remove
  kafka: true # whether the nodes are brokers too
  cpu: "1"
  memoryMiB: 3072 # request and limit; the default bounds add up to 2120, or 768 without kafka
  storage: 20Gi
  storageClass: ""
  onePerMachine: true
  nodeSelector: {}
  tolerations: []

brokers:
  replicas: 3
  # Pods take broker.rack from their label topology.kubernetes.io/zone. Where Kubernetes does not copy it from the
  # machine, list the zones: each gets its own pool, to which replicas and autoscaling apply.
  zones: []
  cpu: "1"
  memoryMiB: 2048 # request and limit; the default bounds add up to 1352
  autoscaling:
    enabled: false
    maxReplicas: 12
    cpuPercent: 60
  nodeSelector: {}
  tolerations: []

tls:
  # Who makes the Secrets RELEASE-tls (nodes) and RELEASE-broker, each with tls.crt, tls.key and ca.crt:
  #   helm          a private CA, for ten years. Not for helm template or Argo CD, which would make a new one each time.
  #   cert-manager  issuerRef, a CA that signs the name RELEASE-node for nobody else
  #   existing      you
  source: helm
  issuerRef: {}
  extraNames: []

# A Secret with passwords under the keys admin, broker and, for the ServiceMonitor, metrics: those of the users
# cpnode-admin, cpnode-broker and cpnode-metrics. Empty generates RELEASE-passwords; set it with helm template or Argo CD.
# A new broker password interrupts the brokers until it has reached both them and the leader.
existingPasswordSecret: ""

# A Job runs cpnode apply after each install and upgrade.
apply:
  file: {} # topics, users, acls and quotas: see cpnode apply --help
  secrets: [] # names of Secrets whose keys password_file can name
  prune: [] # kinds to delete if the file lacks them
  shortenRetention: false

# One load balancer for Kafka clients outside Kubernetes, with SASL_SSL.
external:
  host: "" # its DNS name; empty disables it
  port: 9094
  annotations: {}
  sourceRanges: []

# The schema registry, over HTTPS at port 8081 of the brokers, and of the nodes with nodes.kafka.
schemaRegistry:
  enabled: false

serviceMonitor:
  enabled: false
  labels: {}

prometheusRule:
  enabled: false
  labels: {}

networkPolicy:
  enabled: false
  clients: [] # peers that may reach Kafka and HTTPS besides this namespace, Prometheus included

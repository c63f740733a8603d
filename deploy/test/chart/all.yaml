# Every option that local processes can follow.
image: {tag: new, pullSecrets: [{name: registry}]}
config: {archive.interval.ms: 200, log.retention.ms: 2592000000}
serviceAccount: {name: kafka, annotations: {example.org/role: records}}
podLabels: {team: platform}
extraEnv: [{name: GOMAXPROCS, value: "2"}]
podAnnotations: {example.org/scrape: "true"}
priorityClassName: kafka
podSecurityContext: {runAsNonRoot: true, runAsUser: 1000680000, seccompProfile: {type: RuntimeDefault}}
extraSecrets: [shop, public]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
nodes: {storageClass: standard, tolerations: [{key: kafka, operator: Exists}]}
brokers:
  replicas: 1
  zones: [a, b]
  autoscaling: {enabled: true}
  affinity:
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: disk, operator: Exists}]}}]
tls: {extraNames: [localhost]}
apply:
  secrets: [shop]
  prune: [acls, users]
  shortenRetention: true
  file:
    topics: [{name: orders, partitions: 6, config: {retention.ms: 604800000}}]
    users: [{name: shop, password_file: shop.password}]
    acls: [{user: shop, allow: [read, write], topics: [orders]}]
    quotas: [{user: shop, produce: 10485760}]
external: {host: localhost, sourceRanges: [10.0.0.0/8]}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true}
networkPolicy: {enabled: true, clients: [{namespaceSelector: {}}]}

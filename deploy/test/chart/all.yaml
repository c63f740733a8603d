# Every option that local processes can follow.
image: {tag: test, pullSecrets: [{name: registry}]}
config: {archive.interval.ms: 200, log.retention.ms: 2592000000}
serviceAccount: {name: kafka, annotations: {example.org/role: records}}
podLabels: {team: platform}
extraEnv: [{name: GOMAXPROCS, value: "2"}]
extraSecrets: [shop]
nodes: {storageClass: fast, nodeSelector: {disk: ssd}, tolerations: [{key: kafka, operator: Exists}]}
brokers: {replicas: 1, zones: [a, b], autoscaling: {enabled: true}}
tls: {extraNames: [localhost]}
apply:
  secrets: [shop]
  prune: [acls, users]
  shortenRetention: true
  file:
    topics: [{name: orders, partitions: 3, config: {retention.ms: 604800000}}]
    users: [{name: shop, password_file: shop.password}]
    acls: [{user: shop, allow: [read, write], topics: [orders]}]
    quotas: [{user: shop, produce: 10485760}]
external: {host: localhost, sourceRanges: [10.0.0.0/8]}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true}
networkPolicy: {enabled: true, clients: [{namespaceSelector: {}}]}

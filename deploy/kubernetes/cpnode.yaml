# Rendered from the Helm chart by make manifests. Set the image and the object store: docs/containers.md.
---
# Source: cpnode/templates/config.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cpnode
  annotations: {}
---
# Source: cpnode/templates/config.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: cpnode
data:
  cpnode.yaml: |
    https.addr: :7443
    kafka.tls.listen.addr: :9093
    log.format: json
    object.store.access.key: cpnode
    object.store.endpoint: https://s3.example.org
    object.store.secret.key.file: /etc/cpnode/secret
    object.store.url: s3://records
    raft.addr: :7490
    raft.tls.ca.file: /etc/cpnode/ca.crt
    raft.tls.cert.file: /etc/cpnode/tls.crt
    raft.tls.key.file: /etc/cpnode/tls.key
    raft.tls.names: cpnode-node
    tls.cert.file: /etc/cpnode/tls.crt
    tls.key.file: /etc/cpnode/tls.key
---
# Source: cpnode/templates/nodes.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cpnode
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: cpnode}
---
# Source: cpnode/templates/nodes.yaml
# Headless service for pod DNS names. Pods need these names to become ready, so unready addresses are published.
apiVersion: v1
kind: Service
metadata:
  name: cpnode-nodes
  labels: {app.kubernetes.io/instance: cpnode, role: node}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: cpnode}
  ports:
    - {name: raft, port: 7490}
    - {name: https, port: 7443}
---
# Source: cpnode/templates/nodes.yaml
# Bootstrap service for clients: routes to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: cpnode
spec:
  selector: {app.kubernetes.io/name: cpnode}
  ports:
    - {name: https, port: 7443}
    - {name: kafka, port: 9093}
---
# Source: cpnode/templates/nodes.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cpnode
spec:
  replicas: 3
  serviceName: cpnode-nodes
  # The cluster forms only once all pods are running. Upgrades still restart one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: cpnode}
  template:
    metadata:
      labels: {"app.kubernetes.io/name":"cpnode"}
      annotations:
        checksum/config: 5901bc1a834f7cc7a4963de401fa7b4334f16b6c5e81b60e180ed0c41f0d3f37
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      serviceAccountName: cpnode
      terminationGracePeriodSeconds: 60
      nodeSelector: {}
      tolerations: []
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: cpnode}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: cpnode}
      containers:
        - name: cpnode
          args:
            - serve
            - --config=/etc/cpnode/cpnode.yaml
            - --node-id=$(POD)
            - --raft-advertise=$(POD).$(DOMAIN):7490
            - --peers=cpnode-0=cpnode-0.$(DOMAIN):7490,cpnode-1=cpnode-1.$(DOMAIN):7490,cpnode-2=cpnode-2.$(DOMAIN):7490
            - --admin.passwords.dir=/etc/cpnode/admins
            - --broker.rack=$(ZONE)
            - --kafka.tls.advertised.addr=$(POD).$(DOMAIN):9093
          image: registry.example.org/cpnode:VERSION
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: cpnode-nodes.$(NAMESPACE).svc}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            - {name: GOMEMLIMIT, value: 2560MiB}
          resources:
            requests: {cpu: "1", memory: 3072Mi}
            limits: {memory: 3072Mi}
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
          ports:
            - {name: raft, containerPort: 7490}
            - {name: https, containerPort: 7443}
            - {name: kafka, containerPort: 9093}
          # Probes present no client certificate, so set tls.client.auth to requested, not required.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 3
            failureThreshold: 300
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - {name: state, mountPath: /var/lib/cpnode}
            - {name: config, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: cpnode}
              - secret: {name: cpnode-s3}
              - secret: {name: cpnode-tls}
              - secret:
                  name: cpnode-passwords
                  items:
                    - {key: admin, path: admins/cpnode-admin}
                    - {key: broker, path: admins/cpnode-broker}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}

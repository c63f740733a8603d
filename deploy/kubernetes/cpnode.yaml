# Three nodes. Set the image and the object store, and create the secrets cpnode-tls and cpnode-s3: docs/containers.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: cpnode
data:
  cpnode.yaml: |
    object.store.type: s3
    object.store.endpoint: https://s3.example.org
    object.store.bucket: records
    object.store.access.key: cpnode
    object.store.secret.key.file: /etc/cpnode/secret
    raft.addr: :7490
    raft.tls.cert.file: /etc/cpnode/tls.crt
    raft.tls.key.file: /etc/cpnode/tls.key
    raft.tls.ca.file: /etc/cpnode/ca.crt
    raft.tls.names: cpnode-node
    https.addr: :7443
    kafka.tls.listen.addr: :9093
    tls.cert.file: /etc/cpnode/tls.crt
    tls.key.file: /etc/cpnode/tls.key
    log.format: json
---
# Headless service for pod DNS names. Pods need these names to become ready, so unready addresses are published.
apiVersion: v1
kind: Service
metadata:
  name: cpnode-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: cpnode}
  ports:
    - {name: raft, port: 7490}
---
# Bootstrap service for clients: routes to any ready pod.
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
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cpnode
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: cpnode}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cpnode
spec:
  replicas: 3
  serviceName: cpnode-nodes
  # The cluster forms only once all three pods are running. Upgrades still restart one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: cpnode}
  template:
    metadata:
      labels: {app.kubernetes.io/name: cpnode}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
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
          image: registry.example.org/cpnode:VERSION
          args:
            - serve
            - --config=/etc/cpnode/cpnode.yaml
            - --node-id=$(POD)
            - --raft-advertise=$(POD).$(DOMAIN):7490
            - --peers=cpnode-0=cpnode-0.$(DOMAIN):7490,cpnode-1=cpnode-1.$(DOMAIN):7490,cpnode-2=cpnode-2.$(DOMAIN):7490
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: cpnode-nodes.$(NAMESPACE).svc}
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
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 3
            timeoutSeconds: 3
          resources:
            requests: {cpu: "1", memory: 3Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/cpnode}
            - {name: config, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: cpnode}
              - secret: {name: cpnode-tls}
              - secret: {name: cpnode-s3}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}

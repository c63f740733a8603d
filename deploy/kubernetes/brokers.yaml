# Rendered from the Helm chart by make manifests. Set the image and the object store: docs/containers.md.
---
# Source: cpnode/templates/brokers.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cpnode-brokers
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: cpnode-broker}
---
# Source: cpnode/templates/brokers.yaml
# Bootstrap service for clients, which also names each pod. A broker is advertised as soon as it is ready, so its name
# must exist before.
apiVersion: v1
kind: Service
metadata:
  name: cpnode-brokers
  labels: {app.kubernetes.io/instance: cpnode, role: broker}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: cpnode-broker}
  ports:
    - {name: https, port: 7443}
    - {name: kafka, port: 9093}
---
# Source: cpnode/templates/brokers.yaml
# A StatefulSet for its stable names only: brokers have no volumes.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cpnode-brokers
spec:
  replicas: 3
  serviceName: cpnode-brokers
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {"app.kubernetes.io/component":"cpnode-brokers","app.kubernetes.io/name":"cpnode-broker"}
  template:
    metadata:
      labels: {"app.kubernetes.io/component":"cpnode-brokers","app.kubernetes.io/name":"cpnode-broker"}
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
      # On SIGTERM a broker directs its clients to the others for broker.drain.ms, and commits for up to 10 s.
      terminationGracePeriodSeconds: 60
      nodeSelector: {}
      tolerations: []
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: cpnode-broker}
      containers:
        - name: broker
          args:
            - broker
            - --config=/etc/cpnode/cpnode.yaml
            - --endpoints=https://cpnode-0.$(DOMAIN):7443,https://cpnode-1.$(DOMAIN):7443,https://cpnode-2.$(DOMAIN):7443
            - --ca-file=/etc/cpnode/ca.crt
            - --user=cpnode-broker
            - --password-file=/etc/cpnode/broker.password
            - --name=$(POD)
            - --broker.rack=$(ZONE)
            - --kafka.tls.advertised.addr=$(POD).cpnode-brokers.$(NAMESPACE).svc:9093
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
            - {name: GOMEMLIMIT, value: 1536MiB}
          resources:
            requests: {cpu: "1", memory: 2048Mi}
            limits: {memory: 2048Mi}
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
          ports:
            - {name: https, containerPort: 7443}
            - {name: kafka, containerPort: 9093}
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            - {name: config, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: cpnode}
              - secret: {name: cpnode-s3}
              - secret: {name: cpnode-broker}
              - secret:
                  name: cpnode-passwords
                  items: [{key: broker, path: broker.password}]

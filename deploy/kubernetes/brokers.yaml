# Brokers without disks for the nodes of cpnode.yaml, whose ConfigMap and secret cpnode-s3 they share.
# Set the image, and create the secret cpnode-broker: docs/containers.md.
#
# Bootstrap service for clients. It also names each pod after its IP address, which a wildcard certificate covers.
# A broker is advertised as soon as it is ready, so its name must exist before.
apiVersion: v1
kind: Service
metadata:
  name: cpnode-brokers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: cpnode-broker}
  ports:
    - {name: https, port: 7443}
    - {name: kafka, port: 9093}
---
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
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cpnode-brokers
spec:
  replicas: 3
  strategy:
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  selector:
    matchLabels: {app.kubernetes.io/name: cpnode-broker}
  template:
    metadata:
      labels: {app.kubernetes.io/name: cpnode-broker}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # On SIGTERM a broker leaves the cluster, directs its clients to the others for broker.drain.ms (7 s), and commits
      # for up to 10 s what it has accepted.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: cpnode-broker}
      containers:
        - name: broker
          image: registry.example.org/cpnode:VERSION
          args:
            - broker
            - --config=/etc/cpnode/cpnode.yaml
            - --endpoints=https://cpnode-0.$(DOMAIN):7443,https://cpnode-1.$(DOMAIN):7443,https://cpnode-2.$(DOMAIN):7443
            - --ca-file=/etc/cpnode/ca.crt
            - --token-file=/etc/cpnode/token
            - --name=$(POD)
            - --advertise-domain=cpnode-brokers.$(NAMESPACE).svc
            - --broker.rack=$(ZONE)
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: cpnode-nodes.$(NAMESPACE).svc}
            # Empty where Kubernetes does not copy the machine's zone to the pod: then run a Deployment for each zone.
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
          ports:
            - {name: https, containerPort: 7443}
            - {name: kafka, containerPort: 9093}
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: "1", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/cpnode, readOnly: true}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: cpnode}
              - secret: {name: cpnode-broker}
              - secret: {name: cpnode-s3}

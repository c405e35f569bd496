# Three nodes in Kubernetes: kubectl create secret generic mq --from-literal=secret=$(openssl rand -hex 32); kubectl apply -f statefulset.yaml
# Pods start together, and learn each other's names from their own: no rights at the API server are needed.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mq
  labels: {app: mq}
data:
  10-cluster.conf: |
    cluster.listener = 25672
    cluster_formation.peer_discovery_backend = k8s
    cluster_formation.target_cluster_size_hint = 3
---
# The pods' own names. Nodes find each other before they are ready, so these must be there before.
apiVersion: v1
kind: Service
metadata:
  name: mq-nodes
  labels: {app: mq}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: mq}
  ports:
    - {name: peer, port: 25672}
---
# What clients connect to: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: mq
  labels: {app: mq}
spec:
  selector: {app: mq}
  ports:
    - {name: amqp, port: 5672}
    - {name: http, port: 15672}
    - {name: metrics, port: 15692}
---
# Never two at once: of three nodes two are a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mq
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: mq}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mq
  labels: {app: mq}
spec:
  serviceName: mq-nodes
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels: {app: mq}
  template:
    metadata:
      labels: {app: mq}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "15692"
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      securityContext:
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: mq}
      containers:
        - name: leveret
          image: leveret
          # Kubernetes would always pull an image without a tag, and ignore one that was built locally.
          imagePullPolicy: IfNotPresent
          # With the pod's settings, these meet the `restricted` pod security level.
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          args:
            - rabbitmq-server
            - --set
            - cluster.advertise=$(POD_NAME).mq-nodes.$(POD_NAMESPACE).svc.cluster.local
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: RABBITMQ_USE_LONGNAME
              value: "true"
            - name: RABBITMQ_NODENAME
              value: rabbit@$(POD_NAME).mq-nodes.$(POD_NAMESPACE).svc.cluster.local
            - name: RABBITMQ_ERLANG_COOKIE
              valueFrom: {secretKeyRef: {name: mq, key: secret}}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: peer, containerPort: 25672}
            - {name: http, containerPort: 15672}
            - {name: metrics, containerPort: 15692}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rabbitmq}
            - {name: config, mountPath: /etc/rabbitmq/conf.d}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
          # It answers long before it is a member; only a broker that hangs is started anew.
          livenessProbe:
            exec: {command: [rabbitmq-diagnostics, -q, ping]}
            initialDelaySeconds: 10
            periodSeconds: 30
            timeoutSeconds: 15
            failureThreshold: 4
          # A member is ready if its ports are open and it reaches a majority. Formation does not
          # wait for that: the pods start in parallel, and mq-nodes also lists those that are not ready.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - rabbitmq-diagnostics -q check_port_connectivity && rabbitmq-diagnostics -q check_virtual_hosts
            periodSeconds: 10
            timeoutSeconds: 10
      volumes:
        - name: config
          configMap: {name: mq}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi

# Three routers that form a cluster. They need a keyring and the agents' secret: see
# tools/docs/containers.md#kubernetes.
# Agents in the same namespace reach a router by the name `posthaste-routers` or `posthaste`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: posthaste
  labels: {app.kubernetes.io/name: posthaste}
data:
  router.ini: |
    # Each router takes its address and its name in the cluster from its pod.
    [agents]
    agents_max = 30000

    # Other pods get only /metrics, /livez and /readyz. kubectl port-forward shows the status page.
    [http]
    listen = 0.0.0.0:9747

    [cluster]
    address = auto
    seeds = posthaste-cluster
    keyring = /run/secrets/posthaste/keyring

    [store]
    path = /var/lib/posthaste/store.db

    # Agents need this secret: see kubernetes-agent.yaml.
    [tenant default]
    secret_file = /run/secrets/tenants/default

    [port agents]
    device = socket
    role = edge
    addresses = 0.0.0.0

    [port routers]
    device = socket
    role = fabric
    addresses = 0.0.0.0
    udp_port = 4748
---
# For routers: this name has the addresses of all pods, also of those that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: posthaste-cluster
  labels: {app.kubernetes.io/name: posthaste}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: posthaste}
  ports:
    - {name: members-udp, port: 7946, protocol: UDP}
    - {name: members-tcp, port: 7946, protocol: TCP}
    - {name: routes, port: 7947, protocol: TCP}
    - {name: http, port: 9747, protocol: TCP}
---
# For agents: one address, which leads to a router that is ready.
apiVersion: v1
kind: Service
metadata:
  name: posthaste
  labels: {app.kubernetes.io/name: posthaste}
spec:
  selector: {app.kubernetes.io/name: posthaste}
  ports:
    - {name: agents, port: 4747, protocol: UDP}
---
# For agents, too: the addresses of all ready routers. With it, an agent leaves a dead router
# without waiting for Kubernetes to notice.
apiVersion: v1
kind: Service
metadata:
  name: posthaste-routers
  labels: {app.kubernetes.io/name: posthaste}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: posthaste}
  ports:
    - {name: agents, port: 4747, protocol: UDP}
---
# The fabric port trusts the source addresses of routers, so only routers may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: posthaste
  labels: {app.kubernetes.io/name: posthaste}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: posthaste}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: posthaste}
    - ports:
        - {port: 4747, protocol: UDP}
        - {port: 9747, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: posthaste
  labels: {app.kubernetes.io/name: posthaste}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: posthaste}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: posthaste
  labels: {app.kubernetes.io/name: posthaste}
spec:
  serviceName: posthaste-cluster
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10  # in an update, agents have found a router before the next one stops
  selector:
    matchLabels: {app.kubernetes.io/name: posthaste}
  template:
    metadata:
      labels: {app.kubernetes.io/name: posthaste}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 4747
        runAsGroup: 4747
        fsGroup: 4747
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: posthaste}
      containers:
        - name: router
          image: localhost/posthaste:latest
          imagePullPolicy: IfNotPresent
          args: [/etc/posthaste/router.ini]
          ports:
            - {name: agents, containerPort: 4747, protocol: UDP}
            - {name: fabric, containerPort: 4748, protocol: UDP}
            - {name: members-udp, containerPort: 7946, protocol: UDP}
            - {name: members-tcp, containerPort: 7946, protocol: TCP}
            - {name: routes, containerPort: 7947, protocol: TCP}
            - {name: http, containerPort: 9747, protocol: TCP}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            # No limit for the processor: a router that is throttled delays every message.
            requests: {cpu: 250m, memory: 256Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: config, mountPath: /etc/posthaste, readOnly: true}
            - {name: keyring, mountPath: /run/secrets/posthaste, readOnly: true}
            - {name: tenants, mountPath: /run/secrets/tenants, readOnly: true}
            - {name: store, mountPath: /var/lib/posthaste}
      volumes:
        - name: config
          configMap: {name: posthaste}
        - name: keyring
          secret:
            secretName: posthaste-keyring
            defaultMode: 288  # 0440
        # One key for each tenant.
        - name: tenants
          secret:
            secretName: posthaste-tenants
            defaultMode: 288
        # It outlasts a restart of the container. Agents register again at a new pod.
        - name: store
          emptyDir: {}

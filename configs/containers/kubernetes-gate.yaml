# Two gates for the routers of kubernetes.yaml. They need a certificate: see
# tools/docs/containers.md#a-gate-in-a-container.
# Agents in the same namespace reach them at wss://posthaste-gate:4748, with the routers' secret.
apiVersion: v1
kind: Service
metadata:
  name: posthaste-gate
  labels: {app.kubernetes.io/name: posthaste-gate}
spec:
  # For agents outside, add these lines. The second keeps their addresses for the gate's limits.
  #   type: LoadBalancer
  #   externalTrafficPolicy: Local
  selector: {app.kubernetes.io/name: posthaste-gate}
  ports:
    - {name: wss, port: 4748, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: posthaste-gate
  labels: {app.kubernetes.io/name: posthaste-gate}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: posthaste-gate}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: posthaste-gate
  labels: {app.kubernetes.io/name: posthaste-gate}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: posthaste-gate}
  template:
    metadata:
      # Not the routers' label, since the NetworkPolicy opens the fabric to that.
      labels: {app.kubernetes.io/name: posthaste-gate}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 10
      securityContext:
        runAsNonRoot: true
        runAsUser: 4747
        runAsGroup: 4747
        fsGroup: 4747  # the group of the key's file
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: posthaste-gate}
      containers:
        - name: gate
          image: localhost/posthaste:latest
          imagePullPolicy: IfNotPresent
          command: [posthaste-gate]
          args:
            - --router=posthaste-routers
            - --cert=/run/secrets/gate/tls.crt
            - --key=/run/secrets/gate/tls.key
            # For the probes and Prometheus. Other pods get only /metrics, /livez and /readyz.
            - --http=:9748
          ports:
            - {name: wss, containerPort: 4748, protocol: TCP}
            - {name: http, containerPort: 9748, protocol: TCP}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 250m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: certificate, mountPath: /run/secrets/gate, readOnly: true}
      volumes:
        - name: certificate
          secret:
            secretName: posthaste-gate
            defaultMode: 288  # 0440

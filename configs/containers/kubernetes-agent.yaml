# An agent of the tenant `shop`, for the routers of kubernetes.yaml. Make the tenant's secret:
#
#   head -c 32 /dev/urandom | base64 |
#     kubectl create secret generic posthaste-tenants --from-file=shop=/dev/stdin
#
# Add these lines to router.ini in kubernetes.yaml, at the end of [port agents]. The routers then
# refuse agents without a secret.
#
#   identity = token
#   [tenant shop]
#   secret_file = /run/secrets/tenants/shop
#   capabilities = shop/*
#
# Name your image below. Then restart the routers and start the agent, in this folder:
#
#   kubectl apply --filename kubernetes.yaml
#   kubectl rollout restart statefulset/posthaste
#   kubectl rollout status statefulset/posthaste
#   kubectl apply --filename kubernetes-agent.yaml
#
# When the pod runs, this prints HELLO:
#
#   kubectl exec shop-upper -- posthaste-agent --router posthaste \
#     --secret-file /run/secrets/tenant/secret request shop/upper hello
apiVersion: v1
kind: Pod
metadata:
  name: shop-upper
  # Not the routers' label, since the NetworkPolicy opens the fabric to that.
  labels: {app.kubernetes.io/name: shop-upper}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 4747
    runAsGroup: 4747
    fsGroup: 4747  # the group of the secret's file
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: agent
      image: localhost/posthaste:latest
      imagePullPolicy: IfNotPresent
      command: [posthaste-agent, --router, posthaste, --secret-file, /run/secrets/tenant/secret]
      args: [serve, shop/upper, --, tr, a-z, A-Z]
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {memory: 128Mi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - {name: tenant, mountPath: /run/secrets/tenant, readOnly: true}
  volumes:
    - name: tenant
      secret:
        secretName: posthaste-tenants
        items: [{key: shop, path: secret}]  # the pod gets no secret of another tenant
        defaultMode: 288  # 0440

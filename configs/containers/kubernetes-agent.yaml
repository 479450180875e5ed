# An agent of the tenant `default`, for the routers of kubernetes.yaml. It mounts the tenant's
# secret. Name your image below, and start it in this folder:
#
#   kubectl apply --filename kubernetes-agent.yaml
#
# When the pod runs, this prints HELLO:
#
#   kubectl exec text-upper -- posthaste-agent --router posthaste \
#     --secret-file /run/secrets/tenant/secret request text/upper hello
apiVersion: v1
kind: Pod
metadata:
  name: text-upper
  # Not the routers' label, since the NetworkPolicy opens the fabric to that.
  labels: {app.kubernetes.io/name: text-upper}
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
      args: [serve, text/upper, --, tr, a-z, A-Z]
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
        items: [{key: default, path: secret}]  # the pod gets no secret of another tenant
        defaultMode: 288  # 0440

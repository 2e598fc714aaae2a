# An evaluation setup in namespace obs that collects the logs of all pods and Kubernetes events.
#
# The object store keeps a single copy on one volume. In production, use another store (s3.yaml).
apiVersion: v1
kind: Namespace
metadata: {name: obs, labels: {pod-security.kubernetes.io/enforce: baseline}}
---
apiVersion: siltstone.dev/v1alpha1
kind: SearchCluster
metadata: {name: logs, namespace: obs}
spec:
  metadata: {replicas: 1}
  collector: {}
  store:
    bucket: logs
    endpoint: http://s3.obs:8333
    secretName: s3
---
# The object store: SeaweedFS.
apiVersion: v1
kind: Secret
metadata: {name: s3, namespace: obs}
stringData: {AWS_ACCESS_KEY_ID: quickstart, AWS_SECRET_ACCESS_KEY: only-inside-this-cluster}
---
apiVersion: v1
kind: Service
metadata: {name: s3, namespace: obs}
spec:
  selector: {app.kubernetes.io/name: s3}
  ports: [{port: 8333}]
---
# The other SeaweedFS ports are unauthenticated.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: s3, namespace: obs}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: s3}}
  ingress: [{ports: [{port: 8333}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: s3, namespace: obs}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 20Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: s3, namespace: obs, labels: {app.kubernetes.io/name: s3}}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app.kubernetes.io/name: s3}}
  template:
    metadata: {labels: {app.kubernetes.io/name: s3}}
    spec:
      # SeaweedFS reads flags from variables such as S3_PORT, which service links would set.
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: s3
          image: chrislusf/seaweedfs:4.48
          command: [weed, mini, -dir=/data, -ip=127.0.0.1, -ip.bind=0.0.0.0, -bucket=logs]
          args: [-webdav=false, -admin.ui=false, -s3.port.iceberg=0, -s3.port.lance=0, -master.telemetry=false]
          envFrom: [{secretRef: {name: s3}}]
          ports: [{containerPort: 8333}]
          readinessProbe: {tcpSocket: {port: 8333}, periodSeconds: 1}
          resources: {requests: {cpu: 50m, memory: 256Mi}, limits: {memory: 1Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}, {name: tmp, mountPath: /tmp}]
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: s3}}
        - {name: tmp, emptyDir: {}}

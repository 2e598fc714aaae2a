# A search cluster for 42 million log shards at 12,500 queries a second. Its size is projected in
# docs/capacity.md, and s3.yaml describes the bucket's permissions.
apiVersion: v1
kind: Namespace
metadata: {name: obs}
---
apiVersion: siltstone.dev/v1alpha1
kind: SearchCluster
metadata: {name: logs, namespace: obs}
spec:
  store:
    bucket: example-logs
    prefix: production
    region: eu-central-1
    serviceAccountAnnotations:
      eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/siltstone
  metadata:
    storageClassName: gp2
  retention: 30d
  indexers:
    replicas: 3
    # The whole store. The memory holds the indexes, and the page cache holds these files.
    cacheSize: 64Gi
    resources:
      # A node needs more than this, because it reserves some for the system.
      requests: {cpu: "16", memory: 96Gi}
      limits: {memory: 96Gi}

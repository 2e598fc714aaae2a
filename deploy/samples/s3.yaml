# A search cluster on an AWS S3 bucket. It uses web identity (IRSA), so no access key is stored.
#
# The IAM role needs s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on its objects. Its trust policy must allow the
# service accounts of the cluster's pods: system:serviceaccount:obs:logs-*.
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
  retention: 30d
  indexers:
    replicas: 3
    cacheSize: 20Gi
    resources:
      requests: {cpu: "1", memory: 4Gi}
      limits: {memory: 4Gi}

# A search cluster on an AWS S3 bucket. It uses web identity (IRSA), so no access key is stored.
#
# The IAM role needs s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject and s3:DeleteObject on its objects. Its trust policy must allow the
# service accounts of the cluster's pods: system:serviceaccount:obs:logs-*. With SSE-KMS, it also needs kms:GenerateDataKey and kms:Decrypt.
#
# For EKS Pod Identity, remove serviceAccountAnnotations and associate the role with the service accounts logs-metadata and logs-indexer.
apiVersion: v1
kind: Namespace
metadata: {name: obs, labels: {pod-security.kubernetes.io/enforce: baseline}}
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
    # A new EKS cluster has no default StorageClass. Install the EBS CSI driver, and name a class that `kubectl get storageclasses` lists.
    storageClassName: gp2
  retention: 30d
  collector: {}
  indexers:
    replicas: 3
    # Reserved on the node's disk, with some headroom. An EKS node has 20 GiB by default.
    cacheSize: 8Gi
    resources:
      requests: {cpu: "1", memory: 4Gi}
      limits: {memory: 4Gi}

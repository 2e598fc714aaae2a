# A search cluster on an Azure Blob Storage container. It uses Microsoft Entra Workload ID, so no key is stored.
#
# The managed identity needs the role Storage Blob Data Contributor on the container, and a federated credential for each of the subjects
# system:serviceaccount:obs:logs-metadata and system:serviceaccount:obs:logs-indexer.
apiVersion: v1
kind: Namespace
metadata: {name: obs}
---
apiVersion: siltstone.dev/v1alpha1
kind: SearchCluster
metadata: {name: logs, namespace: obs}
spec:
  store:
    provider: Azure
    account: examplelogs
    bucket: logs
    prefix: production
    serviceAccountAnnotations:
      azure.workload.identity/client-id: 00000000-0000-0000-0000-000000000000
  retention: 30d
  indexers: {replicas: 3}

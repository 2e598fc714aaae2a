# Backs up the search cluster "logs" every night at 02:00 UTC and keeps the last seven backups.
#
# To restore a cluster that lost its volumes, set spec.restoreFrom.backup of the SearchCluster to the newest backup shown by:
#   kubectl get searchbackups -n obs
apiVersion: siltstone.dev/v1alpha1
kind: SearchBackup
metadata: {name: nightly, namespace: obs}
spec:
  cluster: logs
  schedule: 0 2 * * *
  keep: 7

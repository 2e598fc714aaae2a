# Backs up the search cluster "logs" every Sunday at 03:00 UTC and keeps the last four backups, in addition to those of its spec.backups.
#
# To restore one, set spec.restoreFrom.backup of the SearchCluster to a name shown by:
#   kubectl get searchbackups -n obs
apiVersion: siltstone.dev/v1alpha1
kind: SearchBackup
metadata: {name: weekly, namespace: obs}
spec:
  cluster: logs
  schedule: 0 3 * * 0
  keep: 4

# Named indexes: docs/guides/indexes.md
apiVersion: siltstone.dev/v1alpha1
kind: LogIndex
metadata: {name: prose, namespace: payments}
spec:
  prefixes: [payments/support]
  fields:
    - {name: body, type: Text, stopList: english, stemming: english}
    - {name: ticket_id, type: Tag}
    - {name: amount, type: Numeric}
  writeLimit: {entriesPerSecond: 5000}
---
apiVersion: siltstone.dev/v1alpha1
kind: ClusterLogIndex
metadata: {name: requests}
spec:
  prefixes: [team-, payments/api/]
  fields:
    - {name: route, type: Tag}
    - {name: duration_ms, type: Numeric}

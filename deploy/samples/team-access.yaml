# Lets the group payments-team search the logs of namespace payments, and sets their retention to 90 days.
#
# Search access follows Kubernetes RBAC for pod logs. The built-in view, edit and admin roles include it, so most teams need no new role.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: read-logs, namespace: payments}
rules:
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: read-logs, namespace: payments}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: read-logs}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: payments-team}]
---
apiVersion: siltstone.dev/v1alpha1
kind: LogNamespace
metadata: {name: default, namespace: payments}
spec: {retention: 90d}

{{- if include "siltstone.collectors" . }}
{{- /* Clusters keep running after the chart is uninstalled, and so do their collectors. */}}
# Collectors mount directories of the node. In their own namespace, the editors of a SearchCluster's namespace cannot do the same.
apiVersion: v1
kind: Namespace
metadata:
  name: siltstone-collectors
  annotations: {helm.sh/resource-policy: keep}
  labels:
    {{- include "siltstone.labels" . | nindent 4 }}
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: collector
  namespace: siltstone-collectors
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
---
# Lets a collector write the logs of all namespaces, and read workload names and events.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-managed-collector
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [siltstone.dev], resources: [lognamespaces/entries], verbs: [create]}
  - {apiGroups: [""], resources: [pods, namespaces, events], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: siltstone-managed-collector
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: siltstone-managed-collector}
subjects: [{kind: ServiceAccount, name: collector, namespace: siltstone-collectors}]
---
# Lets the collectors elect the one that sends events, and mount the node's directories on OpenShift.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: collector
  namespace: siltstone-collectors
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
  - {apiGroups: [security.openshift.io], resources: [securitycontextconstraints], resourceNames: [privileged], verbs: [use]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: collector
  namespace: siltstone-collectors
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: collector}
subjects: [{kind: ServiceAccount, name: collector, namespace: siltstone-collectors}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "siltstone.name" . }}-collectors
  namespace: siltstone-collectors
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get, list, watch, create, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "siltstone.name" . }}-collectors
  namespace: siltstone-collectors
  labels: {{- include "siltstone.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "siltstone.name" . }}-collectors}
subjects: [{kind: ServiceAccount, name: {{ include "siltstone.name" . }}, namespace: {{ .Release.Namespace }}}]
{{- end }}

apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
---
# Leader election.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ include "siltstone.lease" . }}], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "siltstone.name" . }}}
subjects: [{kind: ServiceAccount, name: {{ include "siltstone.name" . }}, namespace: {{ .Release.Namespace }}}]
---
# Permissions for managing search clusters, in all namespaces or only in watchNamespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if not .Values.watchNamespace }}Cluster{{ end }}Role
metadata:
  name: {{ include "siltstone.name" . }}-clusters
  {{- with .Values.watchNamespace }}
  namespace: {{ . }}
  {{- end }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [siltstone.dev], resources: [searchclusters, lognamespaces, costreports], verbs: [get, list, watch]}
  - {apiGroups: [siltstone.dev], resources: [searchbackups], verbs: [get, list, watch, patch]}
  - {apiGroups: [siltstone.dev], resources: [searchclusters/status, searchbackups/status, lognamespaces/status, costreports/status], verbs: [patch]}
  # Patches add and remove the finalizer.
  - {apiGroups: [siltstone.dev], resources: [logindexes, clusterlogindexes, logalerts], verbs: [get, list, watch, patch]}
  - {apiGroups: [siltstone.dev], resources: [logindexes/status, clusterlogindexes/status, logalerts/status], verbs: [patch]}
  # Required to set blocking owner references where the API server enforces that permission.
  - {apiGroups: [siltstone.dev], resources: [searchclusters/finalizers], verbs: [update]}
  - {apiGroups: [apps], resources: [deployments, statefulsets], verbs: [get, list, watch, create, patch, delete]}
  # Earlier releases ran the collector in the cluster's namespace.
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get, list, watch, delete]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [configmaps, persistentvolumeclaims, serviceaccounts, services], verbs: [get, list, watch, create, patch]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [rolebindings], verbs: [get, list, watch, create, patch]}
  # Cluster certificates. The operator reads Secrets by name and cannot list them.
  - {apiGroups: [""], resources: [secrets], verbs: [get, create, patch]}
  - {apiGroups: [events.k8s.io], resources: [events], verbs: [create, patch]}
  # Events explain why a pod or volume is not created.
  - {apiGroups: [""], resources: [events], verbs: [list]}
  # Replaces a claim that was never bound when its storage class is corrected.
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if not .Values.watchNamespace }}Cluster{{ end }}RoleBinding
metadata:
  name: {{ include "siltstone.name" . }}-clusters
  {{- with .Values.watchNamespace }}
  namespace: {{ . }}
  {{- end }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ if not .Values.watchNamespace }}Cluster{{ end }}Role
  name: {{ include "siltstone.name" . }}-clusters
subjects: [{kind: ServiceAccount, name: {{ include "siltstone.name" . }}, namespace: {{ .Release.Namespace }}}]
{{- if include "siltstone.sharedRoles" . }}
---
# Lets indexers authenticate and authorize callers through the API server.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-indexer
  # Clusters keep running after the chart is uninstalled, and need this role to serve searches and writes.
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews, localsubjectaccessreviews], verbs: [create]}
  # The UID tells a recreated namespace from its predecessor.
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
---
# The cluster-wide part of that role, for indexers that serve only their own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-token-reviewer
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
{{- end }}
---
# Lets the operator bind these roles, and no others, to the pods of each search cluster, and notice deleted and recreated namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "siltstone.name" . }}-bindings
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterrolebindings], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], resourceNames: [siltstone-indexer, siltstone-token-reviewer], verbs: [bind]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch]}
  # The status reports a lost node, and a quorum in one zone.
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "siltstone.name" . }}-bindings
  labels: {{- include "siltstone.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "siltstone.name" . }}-bindings}
subjects: [{kind: ServiceAccount, name: {{ include "siltstone.name" . }}, namespace: {{ .Release.Namespace }}}]

{{- if include "siltstone.sharedRoles" . }}
{{- if .Values.peopleRoles }}
# Aggregated into the built-in view, edit and admin roles.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-view
  labels:
    {{- include "siltstone.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [siltstone.dev]
    resources: [searchclusters, lognamespaces, searchbackups, logindexes, clusterlogindexes, logalerts]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-edit
  labels:
    {{- include "siltstone.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [siltstone.dev]
    resources: [searchclusters, lognamespaces, searchbackups, logindexes, clusterlogindexes, logalerts]
    verbs: [create, update, patch, delete, deletecollection]
  - {apiGroups: [siltstone.dev], resources: [searchclusters/scale], verbs: [get, update, patch]}
  # Not part of view, because a cost report lists the namespaces of other teams.
  - apiGroups: [siltstone.dev]
    resources: [costreports]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
{{- end }}
---
# Lets a user delete the log entries, and shorten the retention, of the namespaces in which it is bound.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-delete
  labels:
    {{- include "siltstone.labels" . | nindent 4 }}
    {{- if and .Values.editMayDelete .Values.peopleRoles }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    {{- end }}
rules:
  - {apiGroups: [siltstone.dev], resources: [lognamespaces/entries], verbs: [delete]}
---
# Lets a user of kubectl siltstone find and connect to the indexers. Bind it in the search cluster's namespace. It grants no access to logs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-reach
  # Clusters keep running after the chart is uninstalled.
  annotations: {helm.sh/resource-policy: keep}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [siltstone.dev], resources: [searchclusters, searchbackups], verbs: [get, list]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get]}
  - {apiGroups: [""], resources: [pods/portforward], verbs: [get, create]}
{{- end }}

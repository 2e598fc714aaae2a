{{- if .Values.peopleRoles }}
# Part of Kubernetes' own roles view, edit and admin, in the namespaces where people have them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-view
  labels:
    {{- include "siltstone.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [siltstone.dev]
    resources: [searchclusters, lognamespaces, searchbackups]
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
    resources: [searchclusters, lognamespaces, searchbackups]
    verbs: [create, update, patch, delete, deletecollection]
  # Not part of view: a report names the namespaces of others.
  - apiGroups: [siltstone.dev]
    resources: [costreports]
    verbs: [get, list, watch, create, update, patch, delete, deletecollection]
{{- end }}
---
# For whoever shall search with kubectl siltstone, in the namespace of a search cluster: what leads to its indexers. It gives no right to any logs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: siltstone-reach
  labels: {{- include "siltstone.labels" . | nindent 4 }}
rules:
  - {apiGroups: [siltstone.dev], resources: [searchclusters, searchbackups], verbs: [get, list]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get]}
  - {apiGroups: [""], resources: [pods/portforward], verbs: [get, create]}

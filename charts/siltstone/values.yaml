image:
  # Image of the operator. New search clusters use the same image unless their spec sets another one.
  repository: siltstone
  # Image tag. If empty, the chart's appVersion is used.
  tag: ""
  # Image pull policy of the operator pods.
  pullPolicy: IfNotPresent
  # Names of image pull secrets in the operator's namespace.
  pullSecrets: []

# Number of operator pods. One is the leader; with two, the standby takes over within seconds of a node failure.
replicas: 2

# Manage search clusters in this namespace only. If empty, all namespaces are watched.
watchNamespace: ""

crds:
  # Install and upgrade the CRDs with this chart. They are kept on uninstall, because deleting them would delete all clusters.
  install: true

# Add permissions for Siltstone resources to the built-in view, edit and admin roles (aggregated ClusterRoles).
peopleRoles: true

# Let the edit and admin roles delete log entries and shorten retentions. If false, bind the ClusterRole siltstone-delete to those who may.
editMayDelete: false

# Create a ValidatingAdmissionPolicy that lets only cluster administrators create a SearchCluster that serves all namespaces or has a collector. Another requires permission to delete for a shorter retention. If false, the operator cannot run collectors, and LogNamespaces cannot shorten retentions without editMayDelete.
admissionPolicy: true

# Create the cluster-wide objects with fixed names. Set this and crds.install to false in every release after the first.
sharedRoles: true

# Omit user and group IDs from the operator's and the clusters' pods, so that the platform assigns them: true, false, or auto (on OpenShift).
assignedUserIds: auto

serviceMonitor:
  # Create a ServiceMonitor for the operator and a PodMonitor for all search clusters. Requires the Prometheus Operator.
  enabled: false
  # Scrape interval.
  interval: 30s
  # Extra labels, to match the monitor selectors of your Prometheus.
  labels: {}

alerts:
  # Create a PrometheusRule. Requires the Prometheus Operator and the metrics that serviceMonitor collects.
  enabled: false
  # Extra labels, to match the rule selector of your Prometheus.
  labels: {}
  # Base URL of this repository for runbook links, such as https://git.example/siltstone/blob/main/.
  pages: ""

dashboards:
  # Create dashboard ConfigMaps for the sidecar of the Grafana chart.
  enabled: false
  # Namespace that the sidecar watches. If empty, the release namespace is used.
  namespace: ""
  # Labels that the sidecar selects.
  labels: {grafana_dashboard: "1"}
  # Annotations of the ConfigMaps, for example to choose the Grafana folder.
  annotations: {}

# Resource requests and limits of the operator container.
resources:
  requests: {cpu: 20m, memory: 64Mi}
  limits: {memory: 256Mi}

# Log level of the operator: error, warn, info, debug, or a filter such as info,kube=debug.
log: info

# Node selector of the operator pods.
nodeSelector: {}
# Tolerations of the operator pods.
tolerations: []
# Affinity of the operator pods. If empty, the replicas prefer different nodes.
affinity: {}
# Priority class of the operator pods.
priorityClassName: ""
# Annotations of the operator pods.
podAnnotations: {}
# Additional labels of the operator pods.
podLabels: {}
# Additional environment variables of the operator container, as in a Pod spec.
env: []

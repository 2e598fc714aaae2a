{{- if .Values.serviceMonitor.enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "siltstone.selector" . | nindent 4 }}
  ports: [{name: metrics, port: 7072}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- merge (dict) .Values.serviceMonitor.labels (include "siltstone.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "siltstone.selector" . | nindent 6 }}
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # Keep the metric's namespace label, which identifies the search cluster. The label cluster is renamed because multi-cluster monitoring setups
      # use it for the Kubernetes cluster.
      honorLabels: true
      metricRelabelings:
        - {sourceLabels: [cluster], regex: (.+), targetLabel: search_cluster}
        - {regex: cluster, action: labeldrop}
---
# Scrapes the pods of all search clusters.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "siltstone.name" . }}-clusters
  namespace: {{ .Release.Namespace }}
  labels: {{- merge (dict) .Values.serviceMonitor.labels (include "siltstone.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  namespaceSelector: {{ if .Values.watchNamespace }}{matchNames: [{{ .Values.watchNamespace }}]}{{ else }}{any: true}{{ end }}
  selector:
    matchLabels: {app.kubernetes.io/name: siltstone, app.kubernetes.io/managed-by: siltstone-operator}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance], targetLabel: search_cluster}
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], targetLabel: component}
{{- end }}
{{- if .Values.alerts.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- merge (dict) .Values.alerts.labels (include "siltstone.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  {{- .Files.Get "files/rules.yaml" | replace "runbook_url: " (printf "runbook_url: %s" .Values.alerts.pages) | nindent 2 }}
{{- end }}
{{- if .Values.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "siltstone.name" $ }}-{{ base $path | trimSuffix ".json" }}
  namespace: {{ $.Values.dashboards.namespace | default $.Release.Namespace }}
  labels: {{- merge (dict) $.Values.dashboards.labels (include "siltstone.labels" $ | fromYaml) | toYaml | nindent 4 }}
  annotations: {{- toYaml $.Values.dashboards.annotations | nindent 4 }}
data:
  siltstone-{{ base $path }}: |
    {{- $.Files.Get $path | nindent 4 }}
{{- end }}
{{- end }}

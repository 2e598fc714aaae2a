{{- define "siltstone.name" -}}
{{ .Release.Name | trunc 40 | trimSuffix "-" }}-operator
{{- end }}

{{- define "siltstone.selector" -}}
app.kubernetes.io/name: siltstone
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: operator
{{- end }}

{{- define "siltstone.labels" -}}
{{ include "siltstone.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "siltstone.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Not empty if the platform assigns user IDs. */}}
{{- define "siltstone.assignedUserIds" -}}
{{- $value := toString .Values.assignedUserIds }}
{{- if or (eq $value "true") (and (ne $value "false") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}true{{ end }}
{{- end }}

{{/* Not empty in the first release. The value is missing after helm upgrade --reuse-values from an older chart. */}}
{{- define "siltstone.sharedRoles" -}}
{{- if ne (toString .Values.sharedRoles) "false" }}true{{ end }}
{{- end }}

{{/* The first release keeps a fixed name, so that old and new operators exclude each other during an upgrade. */}}
{{- define "siltstone.lease" -}}
siltstone-operator{{ if not (include "siltstone.sharedRoles" .) }}-{{ .Release.Name }}{{ end }}
{{- end }}

{{/* Not empty if an admission policy restricts who may create collectors. Otherwise anyone who can edit a SearchCluster could read all logs. */}}
{{- define "siltstone.collectors" -}}
{{- if and (ne (toString .Values.admissionPolicy) "false") (include "siltstone.sharedRoles" .) }}true{{ end }}
{{- end }}

apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "siltstone.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "siltstone.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "siltstone.name" . }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- if not (include "siltstone.assignedUserIds" .) }}
        runAsUser: 1000
        runAsGroup: 1000
        {{- end }}
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: operator
          image: {{ include "siltstone.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [operator]
          env:
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SILTSTONE_IMAGE, value: {{ include "siltstone.image" . | quote }}}
            - {name: SILTSTONE_LISTEN_METRICS, value: "[::]:7072"}
            {{- with .Values.watchNamespace }}
            - {name: SILTSTONE_WATCH_NAMESPACE, value: {{ . | quote }}}
            {{- end }}
            {{- if include "siltstone.collectors" . }}
            - {name: SILTSTONE_COLLECTORS, value: "true"}
            {{- end }}
            - {name: SILTSTONE_LEASE, value: {{ include "siltstone.lease" . | quote }}}
            {{- if include "siltstone.assignedUserIds" . }}
            - {name: SILTSTONE_ASSIGNED_USER_IDS, value: "true"}
            {{- end }}
            {{- /* After an upgrade with --reuse-values, admissionPolicy can be unset. */}}
            {{- if or .Values.editMayDelete (ne (toString .Values.admissionPolicy) "false") }}
            - {name: SILTSTONE_SHORTEN_RETENTION, value: "true"}
            {{- end }}
            - {name: RUST_LOG, value: {{ .Values.log | quote }}}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 7072}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "siltstone.selector" . | nindent 20 }}
      {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "siltstone.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "siltstone.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "siltstone.selector" . | nindent 6 }}

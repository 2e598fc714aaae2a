apiVersion: v2
name: siltstone
description: The operator for Siltstone, a log search cluster for Kubernetes
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
keywords: [logs, search, opentelemetry]

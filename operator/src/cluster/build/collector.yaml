# The configuration of the OpenTelemetry Collector that spec.collector runs. collector.rs sets the variables.
receivers:
  file_log:
    include: [/var/log/pods/*/*/*.log]
    exclude: ${env:EXCLUDED_FILES}
    start_at: beginning
    include_file_path: true
    include_file_name: false
    storage: file_storage
    operators:
      # Parses the container runtime prefix, joins split lines, and identifies the pod from the file path.
      - type: container
      # Joins a stack trace's indented lines and causes, and the parts of a Go panic, with the line before them.
      - id: stack_trace
        type: recombine
        combine_field: body
        source_identifier: attributes["log.file.path"]
        is_first_entry: >-
          not (body matches `^([[:blank:]]|$|Caused by:|goroutine [0-9]+ .*\]:$|\[signal |created by [^ ]+\.)`
          or body matches `^(panic|[[:alnum:]_./-]+\.[^ ]+)\((0x[0-9a-f]+|[{}?,._ ])*\)$`)
        force_flush_period: 500ms
        max_log_size: 256KiB
      # A Python traceback ends with one more line, the exception.
      - id: traceback
        type: recombine
        combine_field: body
        source_identifier: attributes["log.file.path"]
        is_last_entry: not (body startsWith "Traceback (most recent call last):")
        force_flush_period: 2s
      # An exception that a program prints by itself has no level.
      - type: add
        field: attributes.level
        value: error
        if: body matches `^[[:alnum:]_.$]+(Exception|Error).*\n[[:blank:]]+at `
      - {type: remove, field: 'attributes["log.file.path"]'}
      - {type: remove, field: attributes.logtag, if: attributes.logtag != nil}
  # Without a namespace, these are stored in the default one.
  file_log/node:
    include: ${env:NODE_FILES}
    # Pod logs would bypass the rules and permissions of their namespace.
    exclude: [/node/var/log/pods/**, /node/var/log/containers/**]
    storage: file_storage
    resource: {k8s.node.name: "${env:NODE_NAME}", service.name: node}
  k8s_events:
    k8s_leader_elector: k8s_leader_elector
    dedup_interval: 1m
processors:
  # Adds the workload, node and application labels of each pod. Siltstone finds the severity in the line.
  k8s_attributes:
    filter: {node_from_env_var: NODE_NAME}
    # Otherwise the lines that are read at startup can lack their workload.
    wait_for_metadata: true
    pod_association: [{sources: [{from: resource_attribute, name: k8s.pod.uid}]}]
    extract:
      metadata: [k8s.deployment.name, k8s.statefulset.name, k8s.daemonset.name, k8s.cronjob.name, k8s.job.name, k8s.node.name]
      labels:
        - {from: pod, key: app, tag_name: k8s.pod.label.app}
        - {from: pod, key: app.kubernetes.io/name, tag_name: k8s.pod.label.app.kubernetes.io/name}
exporters:
  otlp_grpc:
    endpoint: ${env:SILTSTONE_ENDPOINT}
    auth: {authenticator: bearertokenauth}
    tls: {ca_file: /tls/ca.crt}
    timeout: 30s
    # Abandons the connection to an indexer on a lost node.
    keepalive: {time: 10s, timeout: 5s}
    # All namespaces share this queue. With the header, an indexer has at most 800 of its batches wait for rate limits, so the
    # other consumers keep sending.
    headers: {siltstone-queue: "${env:NODE_NAME}"}
    # The queue is stored on the node's disk and retried indefinitely. When it is full, reading pauses.
    retry_on_failure: {initial_interval: 1s, max_interval: 5s, max_elapsed_time: 0}
    sending_queue:
      storage: file_storage
      block_on_overflow: true
      num_consumers: 880
      queue_size: 20000
      batch: {flush_timeout: 1s, min_size: 250, max_size: 250, sizer: items}
extensions:
  bearertokenauth: {filename: /token/siltstone}
  file_storage: {directory: /state}
  health_check: {endpoint: ":13133"}
  k8s_leader_elector: {auth_type: serviceAccount, lease_name: "${env:LEASE_NAME}", lease_namespace: "${env:LEASE_NAMESPACE}"}
service:
  extensions: [bearertokenauth, file_storage, health_check, k8s_leader_elector]
  telemetry: {metrics: {level: none}}
  pipelines:
    logs: {receivers: [file_log], processors: [k8s_attributes], exporters: [otlp_grpc]}
    logs/other: {receivers: [file_log/node, k8s_events], exporters: [otlp_grpc]}

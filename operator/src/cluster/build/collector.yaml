# The configuration of the OpenTelemetry Collector that spec.collector runs. collector.rs sets the variables.
receivers:
  file_log:
    # A rotated file keeps its offset, because files are identified by their first bytes.
    include: [/var/log/pods/*/*/*.log, "/var/log/pods/*/*/*.log.????????-??????{,.gz}"]
    compression: auto
    exclude: ${env:EXCLUDED_FILES}
    start_at: beginning
    include_file_path: true
    include_file_name: false
    storage: file_storage
    operators:
      # The next operator does not accept this suffix.
      - {type: regex_replace, field: 'attributes["log.file.path"]', regex: '\.gz$', if: 'attributes["log.file.path"] endsWith ".gz"'}
      # Parses the container runtime prefix, joins split lines, and identifies the pod from the file path.
      - type: container
      # A line that cannot be parsed must not escape the rules and permissions of its namespace.
      - type: add
        field: resource["k8s.namespace.name"]
        value: EXPR(split(split(attributes["log.file.path"], "/")[-3], "_")[0])
        if: resource["k8s.namespace.name"] == nil
      # An earlier collector may have sent these.
      - type: filter
        expr: not (attributes["log.file.path"] endsWith ".log") and timestamp.Unix() > 0 and timestamp.Unix() < ${env:ROTATED_SINCE}
      # Joins a stack trace's indented lines and causes, and the parts of a Go panic, with the line before them.
      # A right-aligned level starts an entry.
      - id: stack_trace
        type: recombine
        combine_field: body
        source_identifier: attributes["log.file.path"]
        is_first_entry: >-
          body matches `^ +\[?(TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|FATAL|CRITICAL)\b`
          or not (body matches `^([[:blank:]]|$|Caused by:|goroutine [0-9]+ .*\]:$|\[signal |created by [^ ]+\.)`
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
        max_log_size: 256KiB
      # An exception that a program prints by itself has no level.
      - type: add
        field: attributes.level
        value: error
        if: body matches `^[[:alnum:]_.$]+(Exception|Error).*\n[[:blank:]]+at `
      - {type: remove, field: 'attributes["log.file.path"]'}
      - {type: remove, field: attributes.logtag, if: attributes.logtag != nil}
  file_log/node:
    include: ${env:NODE_FILES}
    # Pod logs would bypass the rules and permissions of their namespace.
    exclude: [/node/var/log/pods/**, /node/var/log/containers/**]
    storage: file_storage
    resource: {k8s.namespace.name: "${env:NODE_NAMESPACE}", k8s.node.name: "${env:NODE_NAME}", service.name: node}
  # A new leader sends all existing events. The header below makes the indexer convert them, and skip those that it has.
  k8s_objects:
    k8s_leader_elector: k8s_leader_elector
    include_initial_state: true
    objects: [{name: events, mode: watch, exclude_watch_type: [DELETED]}]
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
    headers: {siltstone-queue: "${env:NODE_NAME}", siltstone-kubernetes-events: "true"}
    # The queue is stored on the node's disk and retried indefinitely. When it is full, reading pauses.
    retry_on_failure: {initial_interval: 1s, max_interval: 5s, max_elapsed_time: 0}
    sending_queue:
      storage: file_storage
      block_on_overflow: true
      num_consumers: 880
      sizer: bytes
      queue_size: ${env:QUEUE_BYTES:-209715200}
      # max_size is above the largest entry, which would otherwise be dropped, and below the request limit of the smallest indexer.
      batch: {flush_timeout: 1s, min_size: 65536, max_size: 4194304, sizer: bytes}
extensions:
  bearertokenauth: {filename: /token/siltstone}
  # max_size is not set, because the lines that it rejects are lost. queue_size bounds the file instead.
  file_storage:
    directory: /state
    recreate: true
    compaction: {directory: /state, on_start: true, on_rebound: true, cleanup_on_start: true, rebound_needed_threshold_mib: 32}
  health_check: {endpoint: ":13133"}
  k8s_leader_elector: {auth_type: serviceAccount, lease_name: "${env:LEASE_NAME}", lease_namespace: "${env:LEASE_NAMESPACE}"}
service:
  extensions: [bearertokenauth, file_storage, health_check, k8s_leader_elector]
  telemetry: {metrics: {level: none}}
  pipelines:
    logs: {receivers: [file_log], processors: [k8s_attributes], exporters: [otlp_grpc]}
    logs/other: {receivers: [file_log/node, k8s_objects], exporters: [otlp_grpc]}

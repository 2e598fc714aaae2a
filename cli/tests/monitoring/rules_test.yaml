# Alert tests for `promtool test rules`. Each alert has one case in which it fires and one in which it does not.
rule_files: [../../../charts/siltstone/files/rules.yaml]
evaluation_interval: 30s

tests:
  - name: a healthy cluster fires no alerts
    interval: 30s
    input_series:
      - {series: 'siltstone_metadata_voters{namespace="obs", search_cluster="logs", pod="m1", instance="m1"}', values: 3x400}
      - {series: 'siltstone_metadata_is_leader{namespace="obs", search_cluster="logs", pod="m1"}', values: 1x400}
      - {series: 'siltstone_metadata_is_leader{namespace="obs", search_cluster="logs", pod="m2"}', values: 0x400}
      - {series: 'siltstone_metadata_is_ready{namespace="obs", search_cluster="logs", pod="m1"}', values: 1x400}
      - {series: 'siltstone_metadata_is_ready{namespace="obs", search_cluster="logs", pod="m2"}', values: 1x400}
      - {series: 'siltstone_metadata_is_ready{namespace="obs", search_cluster="logs", pod="m3"}', values: 1x400}
      - {series: 'siltstone_metadata_publish_failures_total{namespace="obs", search_cluster="logs", pod="m1"}', values: 7x400}
      - {series: 'siltstone_metadata_wal_sync_seconds_bucket{namespace="obs", search_cluster="logs", pod="m1", le="0.01"}', values: 0+100x400}
      - {series: 'siltstone_metadata_wal_sync_seconds_bucket{namespace="obs", search_cluster="logs", pod="m1", le="0.1"}', values: 0+100x400}
      - {series: 'siltstone_metadata_wal_sync_seconds_bucket{namespace="obs", search_cluster="logs", pod="m1", le="+Inf"}', values: 0+100x400}
      - {series: 'siltstone_indexer_is_ready{namespace="obs", search_cluster="logs", component="indexer"}', values: 1x400}
      # The indexer is in contact with the group; the embedder has a newly opened connection.
      - {series: 'siltstone_indexer_group_silence_seconds{namespace="obs", search_cluster="logs", component="indexer"}', values: 1x400}
      - {series: 'siltstone_indexer_group_silence_seconds{namespace="obs", search_cluster="logs", component="embedder"}', values: 40x400}
      - {series: 'siltstone_indexer_problems{namespace="obs", search_cluster="logs"}', values: 0x400}
      - {series: 'siltstone_indexer_call_seconds_count{namespace="obs", search_cluster="logs", call="otlp"}', values: 0+100x400}
      - {series: 'siltstone_indexer_call_seconds_count{namespace="obs", search_cluster="logs", call="search"}', values: 0+100x400}
      # Client errors do not count as failures of the cluster.
      - series: 'siltstone_indexer_call_failures_total{namespace="obs", search_cluster="logs", call="otlp", code="unauthenticated"}'
        values: 0+50x400
      - series: 'siltstone_indexer_call_failures_total{namespace="obs", search_cluster="logs", call="otlp", code="unavailable"}'
        values: 0+2x400
      - series: 'siltstone_indexer_call_failures_total{namespace="obs", search_cluster="logs", call="search", code="invalid_argument"}'
        values: 0+50x400
      - {series: 'siltstone_operator_certificate_expiry_timestamp_seconds{namespace="obs", search_cluster="logs"}', values: 5184000x400}
      - {series: 'siltstone_operator_leads{pod="o1"}', values: 0x400}
      - {series: 'siltstone_operator_leads{pod="o2"}', values: 1x400}
      # A burst that ends.
      - series: 'siltstone_indexer_write_limit_rejections_total{namespace="obs", search_cluster="logs", level="node"}'
        values: 0x340 0+9x10 90x50
      - {series: 'siltstone_indexer_storage_quota_ratio{namespace="obs", search_cluster="logs", target="shop"}', values: 0.8x400}
    alert_rule_test:
      - {alertname: SiltstoneWritesForbidden, eval_time: 3h}
      - {alertname: SiltstoneWritesLimited, eval_time: 3h}
      - {alertname: SiltstoneStorageQuotaNearlyFull, eval_time: 3h}
      - {alertname: SiltstoneIndexerAway, eval_time: 3h}
      - {alertname: SiltstoneGroupWithoutLeader, eval_time: 3h}
      - {alertname: SiltstoneWritesFail, eval_time: 3h}
      - {alertname: SiltstoneSearchesFail, eval_time: 3h}
      - {alertname: SiltstoneProblemsLast, eval_time: 3h}
      - {alertname: SiltstoneMemberAway, eval_time: 3h}
      - {alertname: SiltstoneDiskSlow, eval_time: 3h}
      - {alertname: SiltstoneStateNotPublished, eval_time: 3h}
      - {alertname: SiltstoneCertificateEnds, eval_time: 3h}
      - {alertname: SiltstoneOperatorAway, eval_time: 3h}
    promql_expr_test:
      - expr: search_cluster:siltstone_write_failures:ratio_rate5m
        eval_time: 3h
        exp_samples:
          - {labels: 'search_cluster:siltstone_write_failures:ratio_rate5m{namespace="obs", search_cluster="logs"}', value: 0.02}

  - name: no indexer is ready, and a ready embedder does not count
    interval: 30s
    input_series:
      - {series: 'siltstone_metadata_voters{namespace="obs", search_cluster="logs", pod="m1"}', values: 1x40}
      - {series: 'siltstone_indexer_is_ready{namespace="obs", search_cluster="logs", component="indexer"}', values: 1x9 0x5 _x30}
      - {series: 'siltstone_indexer_is_ready{namespace="obs", search_cluster="logs", component="embedder"}', values: 1x40}
    alert_rule_test:
      # Replacing a pod takes less time than this.
      - {alertname: SiltstoneIndexerAway, eval_time: 7m}
      - alertname: SiltstoneIndexerAway
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: No indexer of obs/logs is ready
              description: Ingestion and search are unavailable. Senders buffer their logs and retry.
              runbook_url: docs/guides/troubleshooting.md#siltstoneindexeraway

  - name: two of three members are unavailable
    interval: 30s
    input_series:
      - {series: 'siltstone_metadata_voters{namespace="obs", search_cluster="logs", pod="m1"}', values: 3x60}
      - {series: 'siltstone_metadata_is_leader{namespace="obs", search_cluster="logs", pod="m1"}', values: 1x9 0x50}
      - {series: 'siltstone_metadata_is_ready{namespace="obs", search_cluster="logs", pod="m1"}', values: 1x9 0x50}
      - {series: 'siltstone_metadata_is_ready{namespace="obs", search_cluster="logs", pod="m2"}', values: 1x9 _x50}
      - {series: 'siltstone_metadata_is_ready{namespace="obs", search_cluster="logs", pod="m3"}', values: 1x9 _x50}
    alert_rule_test:
      - {alertname: SiltstoneGroupWithoutLeader, eval_time: 6m}
      - alertname: SiltstoneGroupWithoutLeader
        eval_time: 8m
        exp_alerts: [&leaderless {exp_labels: {severity: critical, namespace: obs, search_cluster: logs}, exp_annotations: {
          summary: 'The metadata group of obs/logs has no leader or is not responding',
          description: Ingestion has stopped. Searches continue on the last known state.,
          runbook_url: 'docs/guides/troubleshooting.md#siltstonegroupwithoutleader'}}]
      - {alertname: SiltstoneMemberAway, eval_time: 10m}
      - alertname: SiltstoneMemberAway
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: A member of the metadata group of obs/logs is unavailable
              description: Ingestion continues while a majority of the members is available.
              runbook_url: docs/guides/troubleshooting.md#siltstonememberaway

  - name: all members are down, so only the indexer reports the outage
    interval: 30s
    input_series:
      - {series: 'siltstone_indexer_group_silence_seconds{namespace="obs", search_cluster="logs", component="indexer"}', values: 0+30x20}
    alert_rule_test:
      - {alertname: SiltstoneGroupWithoutLeader, eval_time: 2m}
      - {alertname: SiltstoneGroupWithoutLeader, eval_time: 5m, exp_alerts: [*leaderless]}

  - name: the object store is unavailable, so writes and some searches fail
    interval: 30s
    input_series:
      - {series: 'siltstone_indexer_call_seconds_count{namespace="obs", search_cluster="logs", call="write"}', values: 0+100x100}
      - {series: 'siltstone_indexer_call_failures_total{namespace="obs", search_cluster="logs", call="write", code="unavailable"}', values: 0+50x100}
      - {series: 'siltstone_indexer_call_seconds_count{namespace="obs", search_cluster="logs", call="search"}', values: 0+100x100}
      - {series: 'siltstone_indexer_call_failures_total{namespace="obs", search_cluster="logs", call="search", code="unavailable"}', values: 0+10x100}
      - {series: 'siltstone_indexer_problems{namespace="obs", search_cluster="logs"}', values: 2x100}
      - {series: 'siltstone_metadata_publish_failures_total{namespace="obs", search_cluster="logs", pod="m1"}', values: 0+1x100}
    alert_rule_test:
      - {alertname: SiltstoneWritesFail, eval_time: 5m}
      - alertname: SiltstoneWritesFail
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: 50% of writes to obs/logs are failing
              description: Senders buffer their entries and retry until their queues are full.
              runbook_url: docs/guides/troubleshooting.md#siltstonewritesfail
      - {alertname: SiltstoneSearchesFail, eval_time: 10m}
      - alertname: SiltstoneSearchesFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: 10% of searches in obs/logs are failing
              description: Invalid queries and permission errors are not counted.
              runbook_url: docs/guides/troubleshooting.md#siltstonesearchesfail
      - {alertname: SiltstoneProblemsLast, eval_time: 14m}
      - alertname: SiltstoneProblemsLast
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: Background jobs in obs/logs have been failing for 15 minutes
              description: 'Active problems: 2. Run siltstone status for details.'
              runbook_url: docs/guides/troubleshooting.md#siltstoneproblemslast
      - {alertname: SiltstoneStateNotPublished, eval_time: 29m}
      - alertname: SiltstoneStateNotPublished
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: The metadata group of obs/logs cannot write to its object store
              description: If all members were lost now, changes since the failures began could be lost.
              runbook_url: docs/guides/troubleshooting.md#siltstonestatenotpublished

  - name: one sync in ten takes more than 100 ms
    interval: 30s
    input_series:
      - series: 'siltstone_metadata_wal_sync_seconds_bucket{namespace="obs", search_cluster="logs", pod="m1", instance="a", le="0.1"}'
        values: 0+90x60
      - series: 'siltstone_metadata_wal_sync_seconds_bucket{namespace="obs", search_cluster="logs", pod="m1", instance="a", le="0.4"}'
        values: 0+100x60
      - series: 'siltstone_metadata_wal_sync_seconds_bucket{namespace="obs", search_cluster="logs", pod="m1", instance="a", le="+Inf"}'
        values: 0+100x60
    alert_rule_test:
      - {alertname: SiltstoneDiskSlow, eval_time: 8m}
      - alertname: SiltstoneDiskSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs, pod: m1, instance: a}
            exp_annotations:
              summary: The disk of m1 (a) takes 370ms to sync
              description: While this member is the leader, writes to obs/logs are acknowledged slowly.
              runbook_url: docs/guides/troubleshooting.md#siltstonediskslow

  - name: a collector loses its write permission
    interval: 30s
    input_series:
      - series: 'siltstone_indexer_refused_entries_total{namespace="obs", search_cluster="logs", pod="i2", reason="not_allowed"}'
        values: 0x20 0+9x10
      - series: 'siltstone_indexer_refused_entries_total{namespace="obs", search_cluster="logs", pod="i1", reason="older_than_retention"}'
        values: 0+9x30
    alert_rule_test:
      - {alertname: SiltstoneWritesForbidden, eval_time: 10m}
      - alertname: SiltstoneWritesForbidden
        eval_time: 14m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: A sender to obs/logs lacks write permission
              description: Requests that are forbidden as a whole are retried. Forbidden entries of other requests are lost.
              runbook_url: docs/guides/troubleshooting.md#siltstonewritesforbidden

  - name: a namespace stays over its limit and nears its quota
    interval: 30s
    input_series:
      - series: 'siltstone_indexer_write_limit_rejections_total{namespace="obs", search_cluster="logs", level="namespace", target="shop"}'
        values: 0+9x20 180x40
      - series: 'siltstone_indexer_write_limit_exceeded_total{namespace="obs", search_cluster="logs", level="namespace", target="shop"}'
        values: 0x20 0+9x40
      - {series: 'siltstone_indexer_storage_quota_ratio{namespace="obs", search_cluster="logs", target="shop"}', values: 0.95x60}
    alert_rule_test:
      - alertname: SiltstoneWritesLimited
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs, level: namespace, target: shop}
            exp_annotations:
              summary: The namespace limit of shop has been exceeded for 15 minutes
              description: Writes to obs/logs are delayed, stored as debt or, with the policy drop, discarded.
              runbook_url: docs/guides/troubleshooting.md#siltstonewriteslimited
      - alertname: SiltstoneStorageQuotaNearlyFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs, target: shop}
            exp_annotations:
              summary: Namespace shop uses 95% of its storage quota
              description: At the quota, obs/logs rejects its writes.
              runbook_url: docs/guides/troubleshooting.md#siltstonestoragequotanearlyfull

  - name: a certificate is not renewed
    interval: 30s
    input_series:
      # Twenty days after the start of the test.
      - {series: 'siltstone_operator_certificate_expiry_timestamp_seconds{namespace="obs", search_cluster="logs"}', values: 1728000x300}
    alert_rule_test:
      - {alertname: SiltstoneCertificateEnds, eval_time: 30m}
      - alertname: SiltstoneCertificateEnds
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, namespace: obs, search_cluster: logs}
            exp_annotations:
              summary: A certificate of obs/logs expires in 19d 22h 0m 0s
              description: After it expires, the cluster's pods, senders and users cannot connect.
              runbook_url: docs/guides/troubleshooting.md#siltstonecertificateends

  - name: the operator is down
    interval: 30s
    input_series:
      - {series: 'siltstone_operator_leads{pod="o1"}', values: 1x9 _x100}
    alert_rule_test:
      - {alertname: SiltstoneOperatorAway, eval_time: 15m}
      - alertname: SiltstoneOperatorAway
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: No Siltstone operator is active
              description: Clusters keep running, but lost members are not replaced and certificates are not renewed. They may expire within a month.
              runbook_url: docs/guides/troubleshooting.md#siltstoneoperatoraway

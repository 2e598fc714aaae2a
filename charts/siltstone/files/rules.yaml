# Recording and alerting rules for Prometheus. The chart installs them as a PrometheusRule (alerts.enabled); otherwise use rule_files.
# Each alert has a runbook section in docs/guides/troubleshooting.md. Tests: cli/tests/monitoring/rules_test.yaml.
groups:
  - name: siltstone
    rules:
      # The fraction of requests that failed with a server error. There is no series while nothing fails.
      - record: search_cluster:siltstone_write_failures:ratio_rate5m
        expr: |
          sum by (namespace, search_cluster) (
            rate(siltstone_indexer_call_failures_total{call=~"write|otlp|loki_push", code=~"unavailable|internal|unknown|deadline_exceeded|data_loss"}[5m])
          )
          / sum by (namespace, search_cluster) (rate(siltstone_indexer_call_seconds_count{call=~"write|otlp|loki_push"}[5m]))
      - record: search_cluster:siltstone_search_failures:ratio_rate5m
        expr: |
          sum by (namespace, search_cluster) (
            rate(siltstone_indexer_call_failures_total{
              call!~"write|otlp|loki_push|other", code=~"unavailable|internal|unknown|deadline_exceeded|data_loss|resource_exhausted"
            }[5m])
          )
          / sum by (namespace, search_cluster) (rate(siltstone_indexer_call_seconds_count{call!~"write|otlp|loki_push|other"}[5m]))

      - alert: SiltstoneIndexerAway
        # Metrics from the metadata group show that the cluster exists.
        expr: |
          max by (namespace, search_cluster) (siltstone_metadata_voters)
          unless on (namespace, search_cluster) (siltstone_indexer_is_ready{component!="embedder"} == 1)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: No indexer of {{ $labels.namespace }}/{{ $labels.search_cluster }} is ready
          description: Ingestion and search are unavailable. Senders buffer their logs and retry.
          runbook_url: docs/guides/troubleshooting.md#siltstoneindexeraway

      - alert: SiltstoneGroupWithoutLeader
        expr: |
          sum by (namespace, search_cluster) (siltstone_metadata_is_leader) == 0
          or min by (namespace, search_cluster) (siltstone_indexer_group_silence_seconds) > 30
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The metadata group of {{ $labels.namespace }}/{{ $labels.search_cluster }} has no leader or is not responding
          description: Ingestion has stopped. Searches continue on the last known state.
          runbook_url: docs/guides/troubleshooting.md#siltstonegroupwithoutleader

      - alert: SiltstoneWritesFail
        expr: search_cluster:siltstone_write_failures:ratio_rate5m > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of writes to {{ $labels.namespace }}/{{ $labels.search_cluster }} are failing"
          description: Senders buffer their entries and retry until their queues are full.
          runbook_url: docs/guides/troubleshooting.md#siltstonewritesfail

      - alert: SiltstoneWritesForbidden
        expr: sum by (namespace, search_cluster) (rate(siltstone_indexer_refused_entries_total{reason="not_allowed"}[5m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A sender to {{ $labels.namespace }}/{{ $labels.search_cluster }} lacks write permission
          description: Requests that are forbidden as a whole are retried. Forbidden entries of other requests are lost.
          runbook_url: docs/guides/troubleshooting.md#siltstonewritesforbidden

      - alert: SiltstoneWritesLimited
        expr: |
          sum by (namespace, search_cluster, level, target) (rate(siltstone_indexer_write_limit_rejections_total[5m])) > 0
            or sum by (namespace, search_cluster, level, target) (rate(siltstone_indexer_write_limit_exceeded_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.level }} limit of {{ or $labels.target "the indexers" }} has been exceeded for 15 minutes
          description: Writes to {{ $labels.namespace }}/{{ $labels.search_cluster }} are delayed, stored as debt or, with the policy drop, discarded.
          runbook_url: docs/guides/troubleshooting.md#siltstonewriteslimited

      - alert: SiltstoneStorageQuotaNearlyFull
        expr: max by (namespace, search_cluster, target) (siltstone_indexer_storage_quota_ratio) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Namespace {{ $labels.target }} uses {{ $value | humanizePercentage }} of its storage quota
          description: At the quota, {{ $labels.namespace }}/{{ $labels.search_cluster }} rejects its writes.
          runbook_url: docs/guides/troubleshooting.md#siltstonestoragequotanearlyfull

      - alert: SiltstoneSearchesFail
        expr: search_cluster:siltstone_search_failures:ratio_rate5m > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of searches in {{ $labels.namespace }}/{{ $labels.search_cluster }} are failing"
          description: Invalid queries and permission errors are not counted.
          runbook_url: docs/guides/troubleshooting.md#siltstonesearchesfail

      - alert: SiltstoneProblemsLast
        expr: max by (namespace, search_cluster) (siltstone_indexer_problems) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Background jobs in {{ $labels.namespace }}/{{ $labels.search_cluster }} have been failing for 15 minutes
          description: "Active problems: {{ $value }}. Run siltstone status for details."
          runbook_url: docs/guides/troubleshooting.md#siltstoneproblemslast

      - alert: SiltstoneMemberAway
        expr: |
          max by (namespace, search_cluster) (siltstone_metadata_voters)
          > sum by (namespace, search_cluster) (siltstone_metadata_is_ready)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A member of the metadata group of {{ $labels.namespace }}/{{ $labels.search_cluster }} is unavailable
          description: Ingestion continues while a majority of the members is available.
          runbook_url: docs/guides/troubleshooting.md#siltstonememberaway

      - alert: SiltstoneDiskSlow
        expr: |
          histogram_quantile(
            0.99, sum by (namespace, search_cluster, pod, instance, le) (rate(siltstone_metadata_wal_sync_seconds_bucket[10m]))
          ) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.pod }} ({{ $labels.instance }}) takes {{ $value | humanizeDuration }} to sync
          description: While this member is the leader, writes to {{ $labels.namespace }}/{{ $labels.search_cluster }} are acknowledged slowly.
          runbook_url: docs/guides/troubleshooting.md#siltstonediskslow

      - alert: SiltstoneStateNotPublished
        expr: sum by (namespace, search_cluster) (increase(siltstone_metadata_publish_failures_total[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The metadata group of {{ $labels.namespace }}/{{ $labels.search_cluster }} cannot write to its object store
          description: If all members were lost now, changes since the failures began could be lost.
          runbook_url: docs/guides/troubleshooting.md#siltstonestatenotpublished

      - alert: SiltstoneCertificateEnds
        # The operator renews the certificates that it issued 30 days before they expire.
        expr: siltstone_operator_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.namespace }}/{{ $labels.search_cluster }} expires in {{ $value | humanizeDuration }}
          description: After it expires, the cluster's pods, senders and users cannot connect.
          runbook_url: docs/guides/troubleshooting.md#siltstonecertificateends

      - alert: SiltstoneOperatorAway
        # Fires only if an operator was running within the last day.
        expr: count(last_over_time(siltstone_operator_leads[1d])) unless count(siltstone_operator_leads == 1)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: No Siltstone operator is active
          description: Clusters keep running, but lost members are not replaced and certificates are not renewed. They may expire within a month.
          runbook_url: docs/guides/troubleshooting.md#siltstoneoperatoraway

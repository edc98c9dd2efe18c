# The built-in alerting rules of roost, for Prometheus 2.42 or later and a scrape job with the name roost.
# Generated from node/plugins/observability/monitoring/src/built_in.toml; see docs/alerts.md.
groups:
  - name: roost
    rules:
      - alert: BackupDamaged
        expr: "max(roost_backup_damaged_objects) > 0"
        labels: { severity: "critical" }
        annotations: { summary: "Files of a backup target are missing or changed, so earlier backups may be lost. roost backups status says which." }
      - alert: BackupOverdue
        expr: "max(roost_backup_overdue_seconds) > 600"
        labels: { severity: "critical" }
        annotations: { summary: "Scheduled backups fail or take too long. roost backups status says why." }
      - alert: BlobCopiesDamaged
        expr: "max by (instance) (roost_blob_copies_damaged) > 0"
        for: 600s
        keep_firing_for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "Copies of files on a node are damaged, and not repaired." }
      - alert: BlobsUnderReplicated
        expr: "sum(roost_blobs_under_replicated) > 0"
        for: 600s
        keep_firing_for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "Files have too few copies: a node is down, or the repair cannot make them." }
      - alert: CacheUpstreamFailing
        expr: "sum(increase(roost_cache_requests_total{result=~\"failed\"}[60s])) > 10"
        for: 300s
        keep_firing_for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "Requests of the edge cache to an upstream keep failing." }
      - alert: CertificateExpiring
        expr: "max by (host) (roost_certificate_lifetime_used_ratio) > 0.9"
        labels: { severity: "critical" }
        annotations: { summary: "A TLS certificate has less than a tenth of its lifetime left." }
      - alert: CertificateOrderFailing
        expr: "max by (host) (roost_certificate_order_failures) > 0"
        for: 600s
        labels: { severity: "warning" }
        annotations: { summary: "Orders of a TLS certificate fail. The list of certificates or the log says why." }
      - alert: ClockSkew
        expr: "max by (instance) (roost_clock_wrong) > 0"
        for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "The clock of a node is more than 500 ms off most others, or no majority of the clocks agrees. Check its time service." }
      - alert: ConsumerLagging
        expr: "max by (consumer) (roost_consumer_lag_seconds) > 300"
        keep_firing_for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "A consumer of events is five minutes behind: it does not keep up, or has ended." }
      - alert: ConsumerMissedEvents
        expr: "max by (consumer) (roost_consumer_behind) > 0"
        keep_firing_for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "A consumer has missed events that are no longer kept. It has to rebuild." }
      - alert: DeadLetters
        expr: "max by (shard) (roost_shard_dead_letters) > 0"
        keep_firing_for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "Messages between entities were refused. Redrive or delete them." }
      - alert: DiskStalled
        expr: "max by (instance) (roost_disk_stalled) > 0"
        keep_firing_for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "The disk of a node completes no writes, so the node counts for no quorum. Stop no other node, and check the disk." }
      - alert: EntitiesQuarantined
        expr: "max by (shard) (roost_shard_quarantined) > 0"
        keep_firing_for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "An entity is quarantined, and waits for an operator." }
      - alert: JobsWaiting
        expr: "max by (queue) (roost_queue_oldest_ready_seconds) > 60"
        for: 300s
        keep_firing_for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "Jobs wait for more than a minute: workers do not keep up, or none runs." }
      - alert: LedgerDown
        expr: "max by (instance) (roost_ledger_up) < 1"
        for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "A node cannot use FoundationDB. Its /readyz says why." }
      - alert: NodeDown
        expr: "max by (instance) (up{job=\"roost\"}) < 1"
        for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "A node does not answer. Start it, or drain and remove it." }
      - alert: NotificationChannelMisconfigured
        expr: "sum by (channel) (increase(roost_notification_attempts_total{result=~\"misconfigured\"}[600s])) > 0"
        labels: { severity: "warning" }
        annotations: { summary: "A provider of notifications refuses key, sender or quota." }
      - alert: QuorumLost
        expr: "max by (instance) (roost_majority_reachable) < 1"
        for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "A node reaches at most half of the nodes that are not fully drained: the others are down, or it is cut off. If they are gone for good, see docs/disasters.md." }
      - alert: RateLimited
        expr: "sum by (limit) (increase(roost_limits_requests_total{outcome=~\"refused\"}[300s])) > 100"
        for: 600s
        labels: { severity: "info" }
        annotations: { summary: "Clients keep exceeding a rate limit." }
      - alert: ReplicaFailed
        expr: "max by (instance, shard) (roost_copy_failed) > 0"
        for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "A replica has stopped. roost shards list and the log say why." }
      - alert: ReplicaLagging
        expr: "max by (instance, shard) (roost_copy_lag_entries) > 10000"
        for: 300s
        labels: { severity: "warning" }
        annotations: { summary: "A replica does not keep up with its log. Check the disk of its node." }
      - alert: RequestsFailing
        expr: "sum(increase(roost_requests_total{status=~\"5..\"}[60s])) > 10"
        for: 300s
        keep_firing_for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "Requests keep failing with status 5xx." }
      - alert: SearchIndexIncomplete
        expr: "max by (instance) (roost_search_incomplete_shards) > 0"
        for: 600s
        labels: { severity: "warning" }
        annotations: { summary: "The search index of a node is behind, or being rebuilt." }
      - alert: ShardLeaderless
        expr: "max by (shard) (roost_copy_leads) < 1"
        for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "A shard has no leader. Start the nodes that have its replicas." }
      - alert: ShardNotServing
        expr: "max by (shard) (roost_shard_serving) < 1"
        for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "The leader of a shard does not serve requests. Its log says why." }
      - alert: SharedCacheDown
        expr: "max by (instance) (roost_shared_cache_up) < 1"
        for: 300s
        labels: { severity: "warning" }
        annotations: { summary: "A node works without the shared cache. Its log says why." }
      - alert: StorageFull
        expr: "max by (instance) (roost_storage_full) > 0"
        keep_firing_for: 60s
        labels: { severity: "critical" }
        annotations: { summary: "The disk of a node is nearly full: it takes only deletes. Free space." }
      - alert: TaskFailed
        expr: "sum by (instance, task) (increase(roost_task_restarts_total[300s])) > 0"
        labels: { severity: "warning" }
        annotations: { summary: "A supervised task has failed and was restarted. The log says why." }
      - alert: TelemetryDropped
        expr: "sum by (reason, signal) (increase(roost_telemetry_dropped_total[300s])) > 0"
        for: 60s
        labels: { severity: "warning" }
        annotations: { summary: "Spans, log lines or data points are dropped, so rules may miss them." }
      - alert: WarehouseFailing
        expr: "max by (task) (increase(roost_warehouse_failures_total[3600s])) > 2"
        for: 300s
        labels: { severity: "warning" }
        annotations: { summary: "Loads or other tasks of the warehouse keep failing. The log says why." }

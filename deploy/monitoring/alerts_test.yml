# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: no node leads
    interval: 15s
    input_series:
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1 1 0x20}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1 1 0x20}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="b"}', values: 1 1 0x20}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="b"}', values: 1 1 0x20}
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x22}
    alert_rule_test:
      - {eval_time: 45s, alertname: SpoolraftNoLeader}
      - eval_time: 1m
        alertname: SpoolraftNoLeader
        exp_alerts: &noLeader
          - exp_labels: {severity: critical, job: spoolraft}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/recovery.md
              summary: spoolraft has no leader and rejects all writes
              description: A quorum of voters is down or partitioned. Restart the nodes that `spoolraft cluster status` cannot reach, with their existing data directories.

  - name: no node responds
    interval: 15s
    input_series:
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1 stale}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1 stale}
      - {series: 'up{job="spoolraft", instance="a"}', values: 1 0x20}
      - {series: 'up{job="other", instance="b"}', values: 0x20}
    alert_rule_test:
      - {eval_time: 15s, alertname: SpoolraftNoLeader}
      - {eval_time: 45s, alertname: SpoolraftNoLeader, exp_alerts: *noLeader}

  - name: only the leader's scrape fails
    interval: 15s
    input_series:
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1 stale}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1 stale}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="b"}', values: 1x22}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="b"}', values: 1x22}
      - {series: 'up{job="spoolraft", instance="a"}', values: 1 0x20}
    alert_rule_test:
      - {eval_time: 5m, alertname: SpoolraftNoLeader}

  - name: a partitioned node reports the others as unreachable
    interval: 15s
    input_series:
      - {series: 'spoolraft_raft_is_leader{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_raft_is_leader{job="spoolraft", instance="c"}', values: 0x20}
      - {series: 'spoolraft_member_reachable{job="spoolraft", instance="a", member="b"}', values: 1x20}
      - {series: 'spoolraft_member_reachable{job="spoolraft", instance="a", member="c"}', values: 1 0x20}
      - {series: 'spoolraft_member_reachable{job="spoolraft", instance="c", member="a"}', values: 0x20}
    alert_rule_test:
      - {eval_time: 1m, alertname: SpoolraftNodeLost}
      - {eval_time: 2m, alertname: SpoolraftNoLeader}
      - eval_time: 2m
        alertname: SpoolraftNodeLost
        exp_alerts:
          - exp_labels: {severity: warning, job: spoolraft, instance: a, member: c}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/recovery.md#replace-a-node
              summary: Node c of spoolraft is unreachable
              description: The cluster still works, but it tolerates fewer failures. Restart or replace the node.

  - name: each fault names its node
    interval: 15s
    input_series:
      - {series: 'spoolraft_cluster_fault{job="spoolraft", instance="a", kind="writes_stalled", member="a"}', values: 1x8}
      - {series: 'spoolraft_cluster_fault{job="spoolraft", instance="b", kind="writes_stalled", member="a"}', values: 1x8}
      - {series: 'spoolraft_cluster_fault{job="spoolraft", instance="a", kind="disk_slow", member="b"}', values: 1x8}
      - {series: 'spoolraft_cluster_fault{job="spoolraft", instance="a", kind="link_down", member="b", peer="c"}', values: 1x8}
    alert_rule_test:
      - {eval_time: 45s, alertname: SpoolraftClusterFault}
      - eval_time: 1m
        alertname: SpoolraftClusterFault
        exp_alerts:
          - exp_labels: {severity: critical, job: spoolraft, kind: writes_stalled, member: a}
            exp_annotations:
              runbook_url: &faultRunbook https://github.com/spoolraft/spoolraft/blob/main/docs/operations/health.md#faults
              summary: Node a of spoolraft leads, but completes no writes
              description: &fault Stalled writes are critical, and a slow disk or a broken link is a warning. Run `spoolraft cluster status` for the cause and its remedy, and stop no node until it says that one may fail.
          - exp_labels: {severity: warning, job: spoolraft, kind: disk_slow, member: b}
            exp_annotations: {summary: Node b of spoolraft has a slow disk, description: *fault, runbook_url: *faultRunbook}
          - exp_labels: {severity: warning, job: spoolraft, kind: link_down, member: b, peer: c}
            exp_annotations: {summary: Node b of spoolraft cannot connect to c, description: *fault, runbook_url: *faultRunbook}

  - name: a follower stays behind while its reason changes
    interval: 1m
    input_series:
      - {series: 'spoolraft_member_behind{job="spoolraft", instance="a", member="c", reason="installing_snapshot"}', values: 1 1 stale}
      - {series: 'spoolraft_member_behind{job="spoolraft", instance="a", member="c", reason="snapshot_failed"}', values: _ _ 1 1 stale}
    alert_rule_test:
      - {eval_time: 1m, alertname: SpoolraftNodeBehind}
      - eval_time: 3m
        alertname: SpoolraftNodeBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: spoolraft, member: c}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftnodebehind
              summary: Node c of spoolraft does not keep up with the log (snapshot_failed)
              description: The cluster tolerates fewer failures. Run `spoolraft cluster status` for the node's error, and stop no other node until it has caught up.
      - {eval_time: 5m, alertname: SpoolraftNodeBehind}

  - name: a group is blocked only until its failed message is dead-lettered
    interval: 15s
    input_series:
      - {series: 'spoolraft_spool_failed_groups{job="spoolraft", instance="a", spool="default"}', values: 0 1 1 0x20}
      - {series: 'spoolraft_spool_dead_letters{job="spoolraft", instance="a", spool="default"}', values: 0 0 0 1x10 0x10}
      - {series: 'spoolraft_spool_dead_letters{job="spoolraft", instance="b", spool="default"}', values: 0 0 0 1x10 0x10}
    alert_rule_test:
      - {eval_time: 30s, alertname: SpoolraftGroupBlocked}
      - eval_time: 2m
        alertname: SpoolraftMessagesDeadLettered
        exp_alerts:
          - exp_labels: {severity: warning, job: spoolraft, spool: default}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#redrive
              summary: 1 messages have been dead-lettered in spool default of spoolraft
              description: Read their failure reasons in the console, fix the cause, and redrive or discard them.
      - {eval_time: 4m, alertname: SpoolraftMessagesDeadLettered}

  - name: a forgotten queue does not hide the next one of its spool
    interval: 1m
    input_series:
      - {series: 'spoolraft_spool_messages{job="spoolraft", instance="a", spool="default", state="failed"}', values: 1x30}
      - {series: 'spoolraft_queue_messages{job="spoolraft", instance="a", spool="default", queue="old", state="failed"}', values: 1x30}
      - {series: 'spoolraft_queue_messages{job="spoolraft", instance="a", spool="default", queue="new", state="failed"}', values: 0x10 1x20}
      - {series: 'spoolraft_spool_dead_letters{job="spoolraft", instance="a", spool="default"}', values: 1x30}
      - {series: 'spoolraft_queue_dead_letters{job="spoolraft", instance="a", spool="default", queue="old"}', values: 1x30}
      - {series: 'spoolraft_queue_dead_letters{job="spoolraft", instance="a", spool="default", queue="new"}', values: 0x10 1x20}
      - {series: 'spoolraft_spool_stuck_dead_letters{job="spoolraft", instance="a", spool="default"}', values: 1x30}
      - {series: 'spoolraft_queue_stuck_dead_letters{job="spoolraft", instance="a", spool="default", queue="old"}', values: 1x30}
      - {series: 'spoolraft_queue_stuck_dead_letters{job="spoolraft", instance="a", spool="default", queue="new"}', values: 0x10 1x20}
      - {series: 'spoolraft_spool_failed_groups{job="spoolraft", instance="a", spool="default"}', values: 1x30}
      - {series: 'spoolraft_queue_groups{job="spoolraft", instance="a", spool="default", queue="old", state="failed"}', values: 1x30}
      - {series: 'spoolraft_queue_groups{job="spoolraft", instance="a", spool="default", queue="new", state="failed"}', values: 0x10 1x20}
      - {series: 'spoolraft_spool_blocked_seconds{job="spoolraft", instance="a", spool="default"}', values: 4000x30}
      - {series: 'spoolraft_queue_blocked_seconds{job="spoolraft", instance="a", spool="default", queue="old"}', values: 4000x30}
      - {series: 'spoolraft_queue_blocked_seconds{job="spoolraft", instance="a", spool="default", queue="new"}', values: 0x10 4000x20}
      - {series: 'spoolraft_spool_waiting_seconds{job="spoolraft", instance="a", spool="default"}', values: 4000x30}
      - {series: 'spoolraft_queue_waiting_seconds{job="spoolraft", instance="a", spool="default", queue="old"}', values: 4000x30}
      - {series: 'spoolraft_queue_waiting_seconds{job="spoolraft", instance="a", spool="default", queue="new"}', values: 0x10 4000x20}
      - {series: 'spoolraft_spool_unacked_seconds{job="spoolraft", instance="a", spool="default"}', values: 4000x30}
      - {series: 'spoolraft_queue_unacked_seconds{job="spoolraft", instance="a", spool="default", queue="old"}', values: 4000x30}
      - {series: 'spoolraft_queue_unacked_seconds{job="spoolraft", instance="a", spool="default", queue="new"}', values: 0x10 4000x20}
    promql_expr_test:
      - expr: count by (queue) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{queue="old"}', value: 7}
      - expr: count by (queue) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{queue="old"}', value: 7}
          - {labels: '{queue="new"}', value: 7}

  - name: a waiting Kafka partition alerts, unless the outage is short
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_kafka_waiting_partitions{job="spoolraft", instance="a", channel="blocked"}', values: 1x20}
      - {series: 'spoolraft_channel_kafka_waiting_partitions{job="spoolraft", instance="a", channel="brief"}', values: 1x5 0x15}
    promql_expr_test:
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 5m}
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 11m, exp_samples: [{labels: '{channel="blocked"}', value: 1}]}

  - name: one node that cannot measure the Kafka lag alerts, unless the outage is short
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_kafka_unread_partitions{job="spoolraft", instance="a", channel="rejected"}', values: 0x20}
      - {series: 'spoolraft_channel_kafka_missing_topics{job="spoolraft", instance="a", channel="rejected"}', values: 0x20}
      - {series: 'spoolraft_channel_kafka_unread_partitions{job="spoolraft", instance="b", channel="rejected"}', values: 1x20}
      - {series: 'spoolraft_channel_kafka_missing_topics{job="spoolraft", instance="b", channel="rejected"}', values: 0x20}
      - {series: 'spoolraft_channel_kafka_unread_partitions{job="spoolraft", instance="a", channel="brief"}', values: 1x3 0x17}
      - {series: 'spoolraft_channel_kafka_missing_topics{job="spoolraft", instance="a", channel="brief"}', values: 0x20}
    promql_expr_test:
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 3m}
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{channel="rejected"}', value: 1}]}

  - name: a slow subscriber is named once its spool is nearly full
    interval: 1m
    input_series:
      - {series: 'spoolraft_spool_used_ratio{job="spoolraft", instance="a", spool="default", cap="messages"}', values: 0.8x4 0.85x5}
      - {series: 'spoolraft_spool_used_ratio{job="spoolraft", instance="b", spool="default", cap="messages"}', values: 0.8x4 0.85x5}
      - {series: 'spoolraft_subscriber_used_ratio{job="spoolraft", instance="a", spool="default", queue="audit", cap="messages"}', values: 0.75x9}
      - {series: 'spoolraft_subscriber_used_ratio{job="spoolraft", instance="a", spool="default", queue="mail", cap="data_bytes"}', values: 0.5x9}
    alert_rule_test:
      - {eval_time: 4m, alertname: SpoolraftSubscriberFillsSpool}
      - eval_time: 7m
        alertname: SpoolraftSubscriberFillsSpool
        exp_alerts:
          - exp_labels: {severity: warning, job: spoolraft, spool: default, queue: audit, cap: messages}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/topics.md#when-a-subscriber-falls-behind
              summary: The subscribed queue audit uses 75% of the messages quota of spool default of spoolraft
              description: Once the spool is full, it rejects all publishes and sends. Consume this queue's backlog, give it a short retention, unsubscribe it or raise the quota.

  - name: a full node's alert names its clients only if they take much of its memory
    interval: 1m
    input_series:
      - {series: 'spoolraft_node_full{job="spoolraft", instance="a", resource="memory"}', values: 1x3}
      - {series: 'spoolraft_memory_limit_bytes{job="spoolraft", instance="a"}', values: 100x3}
      - {series: 'spoolraft_memory_clients_bytes{job="spoolraft", instance="a"}', values: 30 30 9 9}
    alert_rule_test:
      - eval_time: 1m
        alertname: SpoolraftNodeFull
        exp_alerts:
          - exp_labels: {severity: critical, job: spoolraft, instance: a, resource: memory}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full
              summary: a has too little memory to store more messages
              description: Large queues get 507 when any node is short of memory, or when a quorum is short of disk space. Connections and requests take about 30% of this node's memory. Use fewer of them, or give the node more memory. If it is still full then, consume the backlog. If spoolraft_disk_old_data_bytes is above 0, `spoolraft cluster prune` on the node frees that much.
      - eval_time: 3m
        alertname: SpoolraftNodeFull
        exp_alerts:
          - exp_labels: {severity: critical, job: spoolraft, instance: a, resource: memory}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full
              summary: a has too little memory to store more messages
              description: Large queues get 507 when any node is short of memory, or when a quorum is short of disk space. Consume the backlog or give the node more capacity. If spoolraft_disk_old_data_bytes is above 0, `spoolraft cluster prune` on the node frees that much.

  - name: a full cluster's alert names each large holder once
    interval: 1m
    input_series:
      - {series: 'spoolraft_full_holder_bytes{job="spoolraft", instance="a", resource="memory", spool="shop", queue="forgotten"}', values: 2097152x5}
      - {series: 'spoolraft_full_holder_bytes{job="spoolraft", instance="b", resource="memory", spool="shop", queue="forgotten"}', values: 2097152x5}
      - {series: 'spoolraft_full_holder_bytes{job="spoolraft", instance="a", resource="keys", channel="stripe"}', values: 1024x5}
    alert_rule_test:
      - eval_time: 1m
        alertname: SpoolraftQueueFillsCluster
        exp_alerts:
          - exp_labels: {severity: critical, job: spoolraft, resource: memory, spool: shop, queue: forgotten}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full
              summary: Queue forgotten in spool shop of spoolraft holds 2MiB of a full cluster's memory
              description: Its sends get 507, while small queues keep working. `spoolraft cluster status` says what it holds. Consume or purge its messages, shorten the time for which it keeps results or keys, or give the nodes more capacity.
          - exp_labels: {severity: critical, job: spoolraft, resource: keys, channel: stripe}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full
              summary: Channel stripe of spoolraft holds 1kiB of a full cluster's memory for keys
              description: Its sends get 507, while small queues keep working. `spoolraft cluster status` says what it holds. Consume or purge its messages, shorten the time for which it keeps results or keys, or give the nodes more capacity.

  - name: keys alert if their rate lasts or if they already fill their memory, but not after a burst or without a limit
    interval: 1m
    input_series:
      - {series: 'spoolraft_dedup_key_bytes{job="lasting", instance="a"}', values: 10x20}
      - {series: 'spoolraft_dedup_key_projected_bytes{job="lasting", instance="a"}', values: 200x20}
      - {series: 'spoolraft_dedup_key_limit_bytes{job="lasting", instance="a"}', values: 100x20}
      - {series: 'spoolraft_dedup_key_bytes{job="burst", instance="a"}', values: 10x20}
      - {series: 'spoolraft_dedup_key_projected_bytes{job="burst", instance="a"}', values: 200x10 0x9}
      - {series: 'spoolraft_dedup_key_limit_bytes{job="burst", instance="a"}', values: 100x20}
      - {series: 'spoolraft_dedup_key_bytes{job="full", instance="a"}', values: 94x20}
      - {series: 'spoolraft_dedup_key_projected_bytes{job="full", instance="a"}', values: 0x20}
      - {series: 'spoolraft_dedup_key_limit_bytes{job="full", instance="a"}', values: 100x20}
      - {series: 'spoolraft_dedup_key_bytes{job="unlimited", instance="a"}', values: 10x20}
      - {series: 'spoolraft_dedup_key_projected_bytes{job="unlimited", instance="a"}', values: 200x20}
      - {series: 'spoolraft_dedup_key_limit_bytes{job="unlimited", instance="a"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SpoolraftKeysWillNotFit", alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{job="lasting"}', value: 1}, {labels: '{job="full"}', value: 1}]

  - name: a slow subscriber is named once a node is short of what that subscriber uses
    interval: 1m
    input_series:
      - {series: 'spoolraft_memory_limit_bytes{job="spoolraft", instance="a"}', values: 100x9}
      - {series: 'spoolraft_memory_used_bytes{job="spoolraft", instance="a"}', values: 60x4 65x5}
      - {series: 'spoolraft_disk_reserved_bytes{job="spoolraft", instance="a"}', values: 10x9}
      - {series: 'spoolraft_disk_free_bytes{job="spoolraft", instance="a"}', values: 50x9}
      - {series: 'spoolraft_subscriber_node_ratio{job="spoolraft", instance="a", spool="default", queue="audit", resource="memory"}', values: 0.4x9}
      - {series: 'spoolraft_subscriber_node_ratio{job="spoolraft", instance="a", spool="default", queue="mail", resource="disk"}', values: 0.3x9}
    promql_expr_test:
      - {expr: 'count by (queue) (ALERTS{alertstate="firing"})', eval_time: 4m}
      - {expr: 'count by (queue) (ALERTS{alertstate="firing"})', eval_time: 7m, exp_samples: [{labels: '{queue="audit"}', value: 1}]}

  - name: skipped publishes alert for an hour, even before the first scrape, and not again when a node replays its log
    interval: 1m
    input_series:
      - {series: 'spoolraft_subscription_skipped_total{job="spoolraft", instance="a", spool="default", topic="t", queue="early"}', values: 2x170}
      - {series: 'spoolraft_subscription_skipped_total{job="spoolraft", instance="b", spool="default", topic="t", queue="early"}', values: 2x79 0 2x89}
      - {series: 'spoolraft_subscription_skipped_total{job="spoolraft", instance="a", spool="default", topic="t", queue="late"}', values: 0x99 3x70}
    promql_expr_test:
      - {expr: 'count by (queue) (ALERTS{alertstate="firing"})', eval_time: 59m, exp_samples: [{labels: '{queue="early"}', value: 1}]}
      - {expr: 'count by (queue) (ALERTS{alertstate="firing"})', eval_time: 90m}
      - {expr: 'count by (queue) (ALERTS{alertstate="firing"})', eval_time: 101m, exp_samples: [{labels: '{queue="late"}', value: 1}]}
      - {expr: 'count by (queue) (ALERTS{alertstate="firing"})', eval_time: 165m}

  - name: each threshold alert is quiet before its condition holds, and fires afterward
    interval: 15s
    input_series:
      - {series: 'spoolraft_state_divergences_total{job="spoolraft", instance="a"}', values: 0x20 1x20}
      - {series: 'spoolraft_member_outdated{job="spoolraft", instance="a", member="c"}', values: 0x20 1x20}
      - {series: 'spoolraft_disk_free_bytes{job="spoolraft", instance="a"}', values: 2147483648x20 536870912x20}
      - {series: 'spoolraft_disk_reserved_bytes{job="spoolraft", instance="a"}', values: 1073741824x40}
      - {series: 'spoolraft_node_full{job="spoolraft", instance="a", resource="disk"}', values: 0x40}
      - {series: 'spoolraft_node_full{job="spoolraft", instance="a", resource="memory"}', values: 0x20 1x20}
      - {series: 'spoolraft_payloads_repaired_total{job="spoolraft", instance="a"}', values: 0x20 3x20}
      - {series: 'spoolraft_payloads_unavailable{job="spoolraft", instance="a"}', values: 0x20 1x30}
      - {series: 'spoolraft_payloads_unrepaired{job="spoolraft", instance="a"}', values: 1x3 0x47}
      - {series: 'spoolraft_payloads_lost{job="spoolraft", instance="a"}', values: 0x20 1x20}
      - {series: 'spoolraft_clock_offset_seconds{job="spoolraft", instance="a"}', values: 0.1x20 -2x40}
      - {series: 'spoolraft_member_set_back{job="spoolraft", instance="a", member="b"}', values: 0x20 1x20}
      - {series: 'spoolraft_cluster_split{job="spoolraft", instance="a"}', values: 0x20 1x20}
      - {series: 'spoolraft_clocks_disagree{job="spoolraft", instance="a"}', values: 0x20 1x20}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send", outcome="operation_unconfirmed"}', values: 0x20 0+5x20}
      - {series: 'spoolraft_spool_messages{job="spoolraft", instance="a", spool="default", state="failed"}', values: 0x20 3x20}
      - {series: 'spoolraft_spool_messages{job="spoolraft", instance="a", spool="default", state="visible"}', values: 3x40}
      - {series: 'spoolraft_spool_dead_letters{job="spoolraft", instance="a", spool="default"}', values: 0x20 2x20}
      - {series: 'spoolraft_spool_stuck_dead_letters{job="spoolraft", instance="a", spool="default"}', values: 0x20 2x20}
      - {series: 'spoolraft_spool_failed_groups{job="spoolraft", instance="a", spool="default"}', values: 0x20 2x20}
      - {series: 'spoolraft_spool_unacked_seconds{job="spoolraft", instance="a", spool="default"}', values: 1800x20 1801x20}
      - {series: 'spoolraft_spool_waiting_seconds{job="spoolraft", instance="a", spool="default"}', values: 3600x20 3601x20}
      - {series: 'spoolraft_spool_used_ratio{job="spoolraft", instance="a", spool="default", cap="messages"}', values: 0.9x20 0.91x20}
      - {series: 'spoolraft_certificate_expiry_timestamp_seconds{job="spoolraft", instance="a", certificate="api"}', values: 1209900x40}
      - {series: 'spoolraft_certificate_renewal_due{job="spoolraft", instance="a", certificate="api"}', values: 0x20 1x20}
      - {series: 'spoolraft_api_key_expiry_timestamp_seconds{job="spoolraft", instance="a"}', values: 0x20 86400x20}
      - {series: 'spoolraft_refused_files{job="spoolraft", instance="a"}', values: 0x20 2x20}
      - {series: 'spoolraft_file_rejected{job="spoolraft", instance="a", flag="keys"}', values: 0x20 1x20}
      - {series: 'spoolraft_file_rejected{job="spoolraft", instance="a", flag="tls"}', values: 1x1 0x39}
      - {series: 'spoolraft_file_differs{job="spoolraft", instance="a", flag="sqs-keys"}', values: 1x60}
      - {series: 'spoolraft_file_differs{job="spoolraft", instance="a", flag="gossip-keys"}', values: 1x20 0x20}
      - {series: 'spoolraft_channel_degraded{job="spoolraft", instance="a", channel="payments"}', values: 0x20 1x20}
      - {series: 'spoolraft_channel_degraded{job="spoolraft", instance="a", channel="failed-once"}', values: 1x4 0x36}
      - {series: 'spoolraft_channel_kafka_unread_partitions{job="spoolraft", instance="a", channel="payments"}', values: 0x20 1x20}
      - {series: 'spoolraft_channel_kafka_missing_topics{job="spoolraft", instance="a", channel="payments"}', values: 0x40}
      - {series: 'spoolraft_channel_kafka_foreign_partitions{job="spoolraft", instance="a", channel="payments"}', values: 0x20 3x20}
      - {series: 'spoolraft_channel_warning{job="spoolraft", instance="a", channel="payments"}', values: 0x20 1x20}
      - {series: 'spoolraft_channel_quarantined{job="spoolraft", instance="a", channel="payments"}', values: 0x20 1x20}
      - {series: 'spoolraft_schedule_blocked{job="spoolraft", instance="a", spool="default", schedule="nightly"}', values: 0x20 1x30}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 1m}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 5m}
      - expr: sort(count by (alertname) (ALERTS{alertstate="firing"}))
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="SpoolraftAPIKeyExpires"}', value: 1}
          - {labels: '{alertname="SpoolraftBacklogOld"}', value: 1}
          - {labels: '{alertname="SpoolraftCertificateExpires"}', value: 1}
          - {labels: '{alertname="SpoolraftChannelDegraded"}', value: 1}
          - {labels: '{alertname="SpoolraftChannelGroupShared"}', value: 1}
          - {labels: '{alertname="SpoolraftChannelKeysAtRisk"}', value: 1}
          - {labels: '{alertname="SpoolraftChannelQuarantined"}', value: 1}
          - {labels: '{alertname="SpoolraftChannelTopicUnread"}', value: 1}
          - {labels: '{alertname="SpoolraftClockOff"}', value: 1}
          - {labels: '{alertname="SpoolraftClocksDisagree"}', value: 1}
          - {labels: '{alertname="SpoolraftClusterSplit"}', value: 1}
          - {labels: '{alertname="SpoolraftDeadLetterQueueUnavailable"}', value: 1}
          - {labels: '{alertname="SpoolraftDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="SpoolraftFileRejected"}', value: 1}
          - {labels: '{alertname="SpoolraftFilesDiffer"}', value: 1}
          - {labels: '{alertname="SpoolraftGroupBlocked"}', value: 1}
          - {labels: '{alertname="SpoolraftMessagesDeadLettered"}', value: 1}
          - {labels: '{alertname="SpoolraftMessagesFailed"}', value: 1}
          - {labels: '{alertname="SpoolraftNodeFull"}', value: 1}
          - {labels: '{alertname="SpoolraftNodeOutdated"}', value: 1}
          - {labels: '{alertname="SpoolraftNothingAcked"}', value: 1}
          - {labels: '{alertname="SpoolraftOldCopy"}', value: 1}
          - {labels: '{alertname="SpoolraftPayloadsLost"}', value: 1}
          - {labels: '{alertname="SpoolraftPayloadsRepaired"}', value: 1}
          - {labels: '{alertname="SpoolraftPayloadsUnreadable"}', value: 1}
          - {labels: '{alertname="SpoolraftQueueFileRefused"}', value: 1}
          - {labels: '{alertname="SpoolraftScheduleBlocked"}', value: 1}
          - {labels: '{alertname="SpoolraftSpoolNearlyFull"}', value: 1}
          - {labels: '{alertname="SpoolraftStatesDiffer"}', value: 1}
          - {labels: '{alertname="SpoolraftUnknownOutcomes"}', value: 1}

  - name: a damaged directory on node a, and passing trouble on node b
    interval: 1m
    input_series:
      - {series: 'spoolraft_file_damaged{job="spoolraft", instance="a", file="/data/log.db"}', values: 1x5}
      - {series: 'spoolraft_file_damaged{job="spoolraft", instance="b", file="/data/log.db"}', values: _ _ _ _ 1 1}
      - {series: 'spoolraft_snapshot_failures_total{job="spoolraft", instance="a"}', values: 0+6x5}
      - {series: 'spoolraft_snapshot_failures_total{job="spoolraft", instance="b"}', values: 0 0 1x3}
      - {series: 'spoolraft_files_repaired_total{job="spoolraft", instance="a"}', values: 0 1x4}
      - {series: 'spoolraft_files_repaired_total{job="spoolraft", instance="b"}', values: 0x5}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="SpoolraftFilesRepaired", instance="a"}', value: 1}
          - {labels: '{alertname="SpoolraftNodeCannotRestart", instance="a"}', value: 1}
          - {labels: '{alertname="SpoolraftSnapshotsFailing", instance="a"}', value: 1}

  - name: clocks that were set back
    interval: 15s
    input_series:
      - {series: 'spoolraft_log_time_ahead_seconds{job="spoolraft", instance="a"}', values: 0x20 28800x20}
    alert_rule_test:
      - {alertname: SpoolraftLogTimeAhead, eval_time: 5m}
      - alertname: SpoolraftLogTimeAhead
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job: spoolraft, severity: warning}
            exp_annotations:
              runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/clock-steps.md
              summary: The clocks of spoolraft were set back, and log time is 8h 0m 0s ahead
              description: >-
                Leases, delays, retention and deduplication windows last twice as long, and schedules may be blocked. That ends within
                16h 0m 0s. Check that the clocks are right now.

  - name: the node says when a short-lived certificate is due
    interval: 1m
    input_series:
      - {series: 'spoolraft_certificate_expiry_timestamp_seconds{job="spoolraft", instance="a", certificate="api"}', values: 86400x2}
      - {series: 'spoolraft_certificate_renewal_due{job="spoolraft", instance="a", certificate="api"}', values: 0 1 2}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname=~"SpoolraftCertificate.*"})', eval_time: 30s}
      - expr: count by (severity) (ALERTS{alertname=~"SpoolraftCertificate.*"})
        eval_time: 90s
        exp_samples: [{labels: '{severity="warning"}', value: 1}]
      - expr: count by (severity) (ALERTS{alertname="SpoolraftCertificateOverdue"})
        eval_time: 2m
        exp_samples: [{labels: '{severity="critical"}', value: 1}]

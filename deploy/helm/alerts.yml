# Prometheus alerts. Each cluster must be its own job. The list in docs/operations/monitoring.md is generated from this file.
groups:
  - name: spoolraft
    rules:
      - alert: SpoolraftNoLeader
        # Followers still report a leader whose own scrape fails. If every scrape fails, the alert fires.
        expr: (max by (job) (spoolraft_raft_leader_known) or 0 * max by (job) (up{job=~"spoolraft.*"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/recovery.md
          summary: "{{ $labels.job }} has no leader and rejects all writes"
          description: "A quorum of voters is down or partitioned. Restart the nodes that `spoolraft cluster status` cannot reach, with their existing data directories."

      - alert: SpoolraftClusterMissing
        # A pod without an address is not a target, so not even a failed scrape is recorded for it.
        expr: group by (job) (last_over_time(up{job=~"spoolraft.*"}[1d])) unless on (job) up{job=~"spoolraft.*"}
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftclustermissing
          summary: "Prometheus finds no node of {{ $labels.job }}"
          description: "Its pods are pending or deleted, or service discovery is broken. If the cluster was removed or renamed on purpose, silence this alert for a day."

      - alert: SpoolraftClusterUnstable
        # This adds up outages that are each too short for another alert.
        expr: |
          count_over_time(((
            max by (job) (spoolraft_cluster_healthy) or 0 * max by (job) (up{job=~"spoolraft.*"})
          ) == 0)[10m:15s]) >= 8
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftclusterunstable
          summary: "{{ $labels.job }} could not write for at least 2 of the last 10 minutes"
          description: "Look for nodes that keep restarting, and for repeated elections in their logs."

      - alert: SpoolraftRequestsRejected
        # Each node counts separately, because they all reject some requests in turn during a rolling restart.
        # After the 503s come sends, receives and deliveries to a missing channel. A signed webhook for one counts as quarantined.
        # The last part finds a slow or periodic producer, by errors that no retry cures in two separate ranges. A longer first range
        # would raise the alert again after a fix. Basic authentication begins each delivery without credentials, so those do not count.
        # SpoolraftChannelRejecting reports large deliveries, because it can tell them from a scanner's.
        expr: |
          sum by (job, instance) (rate(spoolraft_http_requests_total{outcome="unavailable"}[3m])) > 0
          or sum by (job, instance) (rate(spoolraft_http_batch_items_total{outcome="unavailable"}[3m])) > 0
          or sum by (job, operation, outcome) (
            rate(spoolraft_http_requests_total{
              operation=~"(sqs_|sns_|ack_and_)?(send|publish).*",
              outcome!~"ok|duplicate|client_gone|call_forgotten|dedup_in_flight|dedup_claimed|stale_token|unavailable|operation_unconfirmed"}[3m]) > 0
            or rate(spoolraft_http_batch_items_total{
              operation=~"(sqs_|sns_|ack_and_)?(send|publish).*",
              outcome!~"ok|duplicate|call_forgotten|dedup_in_flight|dedup_claimed|stale_token|predecessor_failed|unavailable|operation_unconfirmed"}[3m]) > 0
            or rate(spoolraft_http_requests_total{operation=~"(sqs_)?receive.*", outcome=~"unauthenticated|forbidden|account_blocked"}[3m]) > 0
            or rate(spoolraft_http_requests_total{operation="deliver", outcome=~"channel_not_found|channel_quarantined"}[3m]) > 0
          )
          or (
            sum by (job, operation, outcome) (rate(spoolraft_http_requests_total{
              operation=~"(sqs_|sns_)?(send|publish).*|deliver", outcome=~".*_not_found|unauthenticated|forbidden|account_.*|channel_quarantined|queue_deleting|no_subscription|payload_too_large"}[15m])) > 0
            and sum by (job, operation, outcome) (increase(spoolraft_http_requests_total{
              operation=~"(sqs_|sns_)?(send|publish).*|deliver", outcome=~".*_not_found|unauthenticated|forbidden|account_.*|channel_quarantined|queue_deleting|no_subscription|payload_too_large"}[2h] offset 30m)) >= 3
            unless on (job, operation, outcome) spoolraft_http_requests_total{operation="deliver", outcome=~"unauthenticated|payload_too_large"}
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftrequestsrejected
          summary: "{{ with $labels.instance }}{{ . }} of {{ end }}{{ $labels.job }} keeps rejecting {{ with $labels.operation }}{{ . }} {{ end }}requests with {{ or $labels.outcome `503` }}, now {{ $value | printf `%.3f` }} a second"
          description: "Each response names its cause, such as overload or a missing queue or channel. The rejected requests changed nothing. `--access-log` names their API keys and destinations."

      - alert: SpoolraftNoRedundancy
        # After a restore, the missing nodes are not members, and may not be targets either.
        expr: |
          max by (job) (spoolraft_voters_may_fail and spoolraft_raft_leader_known == 1) == 0
          and on (job) (count by (job) (up{job=~"spoolraft.*"}) > 2 or max_over_time(spoolraft_voters_may_fail[1d]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftnoredundancy
          summary: "{{ $labels.job }} stops if one more node fails"
          description: "Start or add the missing nodes, until `spoolraft cluster status` says that one may fail."

      - alert: SpoolraftNodeNotServing
        # The time is added up, because a node that keeps crashing is never down for long.
        expr: |
          count_over_time((
            (up{job=~"spoolraft.*"} unless on (job, instance) spoolraft_raft_leader_known == 1) and on (job) spoolraft_raft_leader_known == 1
          )[10m:15s]) > 20
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftnodenotserving
          summary: "{{ $labels.instance }} of {{ $labels.job }} could not be scraped, or knew no leader, for 5 of the last 10 minutes"
          description: "Read the node's log, and the target's error in Prometheus. A node that cannot be scraped raises none of its own alerts."

      - alert: SpoolraftNodeLost
        # Only the leader's view counts, because a partitioned node reports all the others as unreachable.
        expr: spoolraft_member_reachable == 0 and on (job, instance) spoolraft_raft_is_leader == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/recovery.md#replace-a-node
          summary: "Node {{ $labels.member }} of {{ $labels.job }} is unreachable"
          description: "The cluster still works, but it tolerates fewer failures. Restart or replace the node."

      - alert: SpoolraftNodeBehind
        # The reason may change while the node is stuck, so only the summary has it.
        expr: max by (job, member) (spoolraft_member_behind)
        for: 2m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftnodebehind
          summary: "Node {{ $labels.member }} of {{ $labels.job }} does not keep up with the log{{ with printf `spoolraft_member_behind{job=%q, member=%q}` $labels.job $labels.member | query }} ({{ . | first | label `reason` }}){{ end }}"
          description: "The cluster tolerates fewer failures. Run `spoolraft cluster status` for the node's error, and stop no other node until it has caught up."

      - alert: SpoolraftClusterFault
        expr: max by (job, kind, member, peer) (spoolraft_cluster_fault)
        for: 1m
        labels: {severity: "{{ if eq $labels.kind `writes_stalled` }}critical{{ else }}warning{{ end }}"}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/health.md#faults
          summary: "Node {{ $labels.member }} of {{ $labels.job }} {{ if $labels.peer }}cannot connect to {{ $labels.peer }}{{ else if eq $labels.kind `disk_slow` }}has a slow disk{{ else }}leads, but completes no writes{{ end }}"
          description: "Stalled writes are critical, and a slow disk or a broken link is a warning. Run `spoolraft cluster status` for the cause and its remedy, and stop no node until it says that one may fail."

      - alert: SpoolraftUpgradeHeld
        # The range keeps a restart or an election from starting the week again.
        expr: max by (job) (max_over_time(spoolraft_upgrade_held[15m])) == 1
        for: 7d
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/upgrades.md#upgrade
          summary: "The upgrade of {{ $labels.job }} has been held for a week"
          description: "New features and some fixes wait for it. Make it permanent with `spoolraft cluster finish-upgrade`, or roll it back."

      - alert: SpoolraftNodeOutdated
        expr: max by (job, member) (spoolraft_member_outdated) == 1
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftnodeoutdated
          summary: "Node {{ $labels.member }} of {{ $labels.job }} runs a version that cannot read the log"
          description: "Nothing is replicated to the node, so it counts as lost. Start it with the version that the other nodes run."

      - alert: SpoolraftStatesDiffer
        expr: spoolraft_state_divergences_total > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftstatesdiffer
          summary: "{{ $labels.instance }} found a node whose state differs from its own"
          description: "This is a bug. Stop the nodes, keep their data directories and report it."

      - alert: SpoolraftOldCopy
        expr: max by (job, member) (spoolraft_member_set_back) == 1
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/recovery.md#a-node-has-retired
          summary: "Node {{ $labels.member }} of {{ $labels.job }} started on an old copy or a clone of its data directory"
          description: "The copy lacks writes that the node had acknowledged. Stop that process and keep its directory."

      - alert: SpoolraftClusterSplit
        expr: max by (job) (spoolraft_cluster_split) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/split-brain.md
          summary: "The nodes of {{ $labels.job }} belong to different clusters (split brain)"
          description: "Each cluster that serves accepts writes and deduplicates separately, and neither stops by itself. `spoolraft cluster status` gives each side's nodes and last write. Either side may hold the only copy of messages, so drain it, back it up or copy its data before you reset it."

      - alert: SpoolraftNodeFull
        expr: spoolraft_node_full == 1
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full
          summary: "{{ $labels.instance }} has too little {{ $labels.resource }} to store more messages"
          description: >-
            Large queues get 507 when any node is short of memory, or when a quorum is short of disk space.
            {{ with printf "spoolraft_memory_clients_bytes / spoolraft_memory_limit_bytes >= 0.1 and ignoring (resource) spoolraft_node_full{job=%q, instance=%q, resource='memory'} == 1" $labels.job $labels.instance | query -}}
            Connections and requests take about {{ . | first | value | humanizePercentage }} of this node's memory. Use fewer of them, or give the node more memory. If it is still full then, consume the backlog.
            {{- else -}}
            Consume the backlog or give the node more capacity.
            {{- end }}
            If spoolraft_disk_old_data_bytes is above 0, `spoolraft cluster prune` on the node frees that much.

      - alert: SpoolraftQueueFillsCluster
        expr: max by (job, resource, spool, queue, topic, channel) (spoolraft_full_holder_bytes)
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#when-a-node-is-full
          summary: >-
            {{ if $labels.channel }}Channel {{ $labels.channel }}{{ else if $labels.topic }}Topic {{ $labels.topic }}{{ else }}Queue {{ $labels.queue }}{{ end }}
            {{- if not $labels.channel }} in spool {{ $labels.spool }}{{ end }} of {{ $labels.job }} holds {{ $value | humanize1024 }}B of a full cluster's
            {{ if eq $labels.resource `keys` }}memory for keys{{ else if eq $labels.resource `disk` }}disk{{ else }}memory{{ end }}
          description: "Its sends get 507, while small queues keep working. `spoolraft cluster status` says what it holds. Consume or purge its messages, shorten the time for which it keeps results or keys, or give the nodes more capacity."

      - alert: SpoolraftKeysWillNotFit
        # The largest holder's new keys are rejected from 94% of the limit on.
        expr: |
          max by (job) (spoolraft_dedup_key_projected_bytes > spoolraft_dedup_key_bytes or spoolraft_dedup_key_bytes)
          / min by (job) (spoolraft_dedup_key_limit_bytes > 0) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#deduplication-keys-fill-the-memory
          summary: "At their current rate, the deduplication keys of {{ $labels.job }} need {{ $value | humanizePercentage }} of the memory for keys"
          description: "The queues, topics and channels with the most keys will have their new keys rejected. Give the nodes more memory, or shorten a deduplication window."

      - alert: SpoolraftDiskNearlyFull
        expr: spoolraft_disk_free_bytes < 2 * spoolraft_disk_reserved_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#the-disk-is-full
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space"
          description: "This is less than twice the disk reserve, at which the node is full. Free some space or enlarge the disk. If spoolraft_disk_old_data_bytes is above 0, `spoolraft cluster prune` on the node frees that much."

      - alert: SpoolraftNodeCannotRestart
        expr: spoolraft_file_damaged == 1
        for: 2m # allows for the snapshot that repairs most damage
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/damaged-data.md#a-node-could-not-restart
          summary: "{{ $labels.instance }} could not restart, because {{ $labels.file }} is missing or damaged"
          description: "Keep the node running, and take a backup."

      - alert: SpoolraftSnapshotsFailing
        # One snapshot can fail harmlessly, for example during a change of members.
        expr: increase(spoolraft_snapshot_failures_total[10m]) > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftsnapshotsfailing
          summary: "{{ $labels.instance }} keeps failing to write snapshots"
          description: "Its Raft log grows meanwhile, and it cannot repair damage. The node's log has the cause."

      - alert: SpoolraftFilesRepaired
        expr: spoolraft_files_repaired_total > 0 unless spoolraft_files_repaired_total == spoolraft_files_repaired_total offset 1h
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftfilesrepaired
          summary: "{{ $labels.instance }} has repaired missing or damaged files in its data directory"
          description: "Nothing is lost, and the node's log names the files. Check the disk, and whether another program cleans the directory."

      - alert: SpoolraftPayloadsRepaired
        expr: spoolraft_payloads_repaired_total > 0 unless spoolraft_payloads_repaired_total == spoolraft_payloads_repaired_total offset 1h
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftpayloadsrepaired
          summary: "{{ $labels.instance }} has repaired damaged payloads"
          description: "They were replaced with good copies, so nothing is lost. Check the disk, and replace it if this repeats."

      - alert: SpoolraftPayloadsUnreadable
        expr: spoolraft_payloads_unavailable + spoolraft_payloads_unrepaired > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/damaged-data.md
          summary: "{{ $labels.instance }} can neither read nor repair {{ $value }} payloads"
          description: "The only good copies may be on a node that is down, or this node's disk is failing. Bring back any node that is down, and read this node's log."

      - alert: SpoolraftPayloadsLost
        expr: max by (job) (spoolraft_payloads_lost) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/damaged-data.md#a-payload-is-lost
          summary: "No node of {{ $labels.job }} has a good copy of {{ $value }} payloads"
          description: "Their messages are never delivered. `spoolraft cluster status` names them. Send them again and discard them."

      - alert: SpoolraftClockOff
        expr: abs(spoolraft_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftclockoff
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: "Deduplication windows, delays and leases follow the leader's clock. Fix time synchronization on that machine."

      - alert: SpoolraftClocksDisagree
        expr: max by (job) (spoolraft_clocks_disagree) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/clock-steps.md#correct-wrong-clocks
          summary: "No quorum of {{ $labels.job }} agrees on the time"
          description: "Deduplication windows, delays and leases may end late, and the cluster may reject requests with 503. Fix the clocks that `spoolraft cluster status` shows."

      - alert: SpoolraftLogTimeAhead
        expr: max by (job) (spoolraft_log_time_ahead_seconds) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/clock-steps.md
          summary: "The clocks of {{ $labels.job }} were set back, and log time is {{ $value | humanizeDuration }} ahead"
          description: >-
            Leases, delays, retention and deduplication windows last twice as long, and schedules may be blocked. That ends within
            {{ printf "2 * %f" $value | query | first | value | humanizeDuration }}. Check that the clocks are right now.

      - alert: SpoolraftUnknownOutcomes
        expr: >-
          sum by (job) (increase(spoolraft_http_requests_total{outcome="operation_unconfirmed"}[5m])) > 10
          or sum by (job) (increase(spoolraft_http_batch_items_total{outcome="operation_unconfirmed"}[5m])) > 10
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftunknownoutcomes
          summary: "{{ $value | humanize }} writes to {{ $labels.job }} had an unknown outcome in the last 5 minutes"
          description: "Our clients retry them safely, as can any send with a deduplication key. Other sends may have been lost, or duplicated by a retry. Look for elections and slow disks."

      - alert: SpoolraftMessagesFailed
        # This and the following alerts fire for each queue, so that a forgotten one hides no other.
        # The spool's series stands in for queues that have none of their own.
        expr: |
          max by (job, spool, queue) (spoolraft_queue_messages{state="failed"}) > 0
          or on (job, spool) max by (job, spool) (spoolraft_spool_messages{state="failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#recover-failed-messages
          summary: "{{ $value | humanize }} messages have failed in {{ with $labels.queue }}queue {{ . }} of {{ end }}spool {{ $labels.spool }} of {{ $labels.job }}"
          description: "They stay until they are recovered or discarded, unless their queue has a retention. The console shows their failure reasons."

      - alert: SpoolraftMessagesDeadLettered
        expr: |
          max by (job, spool, queue) (spoolraft_queue_dead_letters) > 0
          or on (job, spool) max by (job, spool) (spoolraft_spool_dead_letters) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#redrive
          summary: "{{ $value | humanize }} messages have been dead-lettered in {{ with $labels.queue }}queue {{ . }} of {{ end }}spool {{ $labels.spool }} of {{ $labels.job }}"
          description: "Read their failure reasons in the console, fix the cause, and redrive or discard them."

      - alert: SpoolraftDeadLetterQueueUnavailable
        expr: |
          max by (job, spool, queue) (spoolraft_queue_stuck_dead_letters) > 0
          or on (job, spool) max by (job, spool) (spoolraft_spool_stuck_dead_letters) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftdeadletterqueueunavailable
          summary: "{{ $value | humanize }} failed messages in {{ with $labels.queue }}queue {{ . }} of {{ end }}spool {{ $labels.spool }} of {{ $labels.job }} cannot move to their dead-letter queue"
          description: "The dead-letter queue is missing or draining. Create it again or change the `deadLetterQueue` setting."

      - alert: SpoolraftGroupBlocked
        expr: |
          max by (job, spool, queue) (spoolraft_queue_groups{state="failed"}) > 0
          or on (job, spool) max by (job, spool) (spoolraft_spool_failed_groups) > 0
        for: 1m # with a dead-letter queue, a group is blocked only for a moment
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/ordered-groups.md#when-a-message-fails
          summary: "{{ $value | humanize }} ordered groups in {{ with $labels.queue }}queue {{ . }} of {{ end }}spool {{ $labels.spool }} of {{ $labels.job }} are blocked by a failed message"
          description: "Later messages of these groups wait until the failed one is recovered or discarded. The console shows the failure reasons."

      - alert: SpoolraftGroupStalled
        expr: |
          max by (job, spool, queue) (spoolraft_queue_blocked_seconds > 3600 or spoolraft_queue_blocked_seconds and spoolraft_queue_blocked_retention_ratio > 0.25)
          or on (job, spool)
          max by (job, spool) (spoolraft_spool_blocked_seconds > 3600 or spoolraft_spool_blocked_seconds and spoolraft_spool_blocked_retention_ratio > 0.25)
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftgroupstalled
          summary: "A message in {{ with $labels.queue }}queue {{ . }} of {{ end }}spool {{ $labels.spool }} of {{ $labels.job }} has been blocked in its ordered group for {{ $value | humanizeDuration }}"
          description: "An earlier message keeps failing, is delayed or is slow, and the messages behind it wait."

      - alert: SpoolraftMessagesExpired
        # The metric falls when a queue is deleted, which increase() would mistake for a reset.
        # The second comparison covers expiries during an outage that left no recent samples.
        expr: |
          max by (job, spool, outcome) (spoolraft_spool_expired_messages) - max by (job, spool, outcome) (min_over_time(spoolraft_spool_expired_messages[1h])) > 0
          or max by (job, spool, outcome) (spoolraft_spool_expired_messages) - max by (job, spool, outcome) (last_over_time(spoolraft_spool_expired_messages[14d] offset 1h)) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/retries-and-dead-letters.md#expired-messages
          summary: "{{ $value | humanize }} messages in spool {{ $labels.spool }} of {{ $labels.job }} expired in the last hour, with the outcome {{ $labels.outcome }}"
          description: "Their retention ended before a consumer acked them. `spoolraft_queue_expired_total` names the queues. To keep such messages, remove the retention, or add a dead-letter queue with `deadLetterExpired`."

      - alert: SpoolraftBacklogOld
        expr: |
          max by (job, spool, queue) (spoolraft_queue_waiting_seconds) > 3600
          or on (job, spool) max by (job, spool) (spoolraft_spool_waiting_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/troubleshooting.md#messages-are-not-delivered
          summary: "A message in {{ with $labels.queue }}queue {{ . }} of {{ end }}spool {{ $labels.spool }} of {{ $labels.job }} has waited {{ $value | humanizeDuration }} for a consumer"
          description: "Its queue is paused or has too few consumers, or messages with a higher priority keep passing it."

      - alert: SpoolraftNothingAcked
        # The limit is twice what the default retries of a worker span.
        expr: |
          max by (job, spool, queue) (spoolraft_queue_unacked_seconds) > 1800
          or on (job, spool) max by (job, spool) (spoolraft_spool_unacked_seconds) > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftnothingacked
          summary: "{{ with $labels.queue }}Queue {{ . }}{{ else }}A queue{{ end }} in spool {{ $labels.spool }} of {{ $labels.job }} has delivered for {{ $value | humanizeDuration }} without an ack"
          description: "Its consumers fail, release or lose every message. The console shows the failure reasons. Raise the threshold if jobs take longer than that."

      - alert: SpoolraftSpoolNearlyFull
        expr: max by (job, spool, cap) (spoolraft_spool_used_ratio) > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/capacity.md#set-quotas
          summary: "Spool {{ $labels.spool }} of {{ $labels.job }} has used {{ $value | humanizePercentage }} of its {{ $labels.cap }} quota"
          description: "Requests that exceed the quota are rejected, and workers postpone the messages whose next stages find no room. Consume the backlog, shorten the retention of results, or raise the quota."

      - alert: SpoolraftSubscriberFillsSpool
        expr: max by (job, spool, queue, cap) (spoolraft_subscriber_used_ratio) and on (job, spool, cap) spoolraft_spool_used_ratio > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/topics.md#when-a-subscriber-falls-behind
          summary: "The subscribed queue {{ $labels.queue }} uses {{ $value | humanizePercentage }} of the {{ $labels.cap }} quota of spool {{ $labels.spool }} of {{ $labels.job }}"
          description: "Once the spool is full, it rejects all publishes and sends. Consume this queue's backlog, give it a short retention, unsubscribe it or raise the quota."

      - alert: SpoolraftSubscriberFillsNode
        # A node is full at 70% of its memory budget.
        expr: |
          max by (job, spool, queue, resource) (
            spoolraft_subscriber_node_ratio{resource="memory"} and on (job, instance) spoolraft_memory_used_bytes > 0.6 * spoolraft_memory_limit_bytes
            or spoolraft_subscriber_node_ratio{resource="disk"} and on (job, instance) spoolraft_disk_free_bytes < 2 * spoolraft_disk_reserved_bytes
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/topics.md#when-a-subscriber-falls-behind
          summary: "The subscribed queue {{ $labels.queue }} in spool {{ $labels.spool }} of {{ $labels.job }} uses {{ $value | humanizePercentage }} of the {{ $labels.resource }} of a nearly full node"
          description: "Once the cluster is full, it rejects the publishes that reach this queue. Consume this queue's backlog, give it a short retention, unsubscribe it or give the nodes more capacity."

      - alert: SpoolraftSubscriptionSkipped
        # The counter falls while a restarted node replays its log, which increase() would mistake for a reset.
        # The second comparison covers skips before the first scrape and during an outage.
        expr: |
          max by (job, spool, topic, queue) (spoolraft_subscription_skipped_total) - max by (job, spool, topic, queue) (min_over_time(spoolraft_subscription_skipped_total[1h])) > 0
          or max by (job, spool, topic, queue) (spoolraft_subscription_skipped_total) - (
            max by (job, spool, topic, queue) (last_over_time(spoolraft_subscription_skipped_total[14d] offset 1h))
            or 0 * max by (job, spool, topic, queue) (spoolraft_subscription_skipped_total)
          ) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftsubscriptionskipped
          summary: "Queue {{ $labels.queue }} missed {{ $value | humanize }} publishes to topic {{ $labels.topic }} in spool {{ $labels.spool }} of {{ $labels.job }} in the last hour"
          description: "The queue was missing or draining, and it will not get these messages. Create it again, or remove its subscription."

      - alert: SpoolraftSubscriptionDeadLettered
        expr: |
          max by (job, spool, topic, queue) (spoolraft_subscription_dead_lettered_total) - max by (job, spool, topic, queue) (min_over_time(spoolraft_subscription_dead_lettered_total[1h])) > 0
          or max by (job, spool, topic, queue) (spoolraft_subscription_dead_lettered_total) - (
            max by (job, spool, topic, queue) (last_over_time(spoolraft_subscription_dead_lettered_total[14d] offset 1h))
            or 0 * max by (job, spool, topic, queue) (spoolraft_subscription_dead_lettered_total)
          ) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/topics.md#keep-the-copies-for-a-missing-queue
          summary: "Topic {{ $labels.topic }} dead-lettered {{ $value | humanize }} copies for queue {{ $labels.queue }} in spool {{ $labels.spool }} of {{ $labels.job }} in the last hour"
          description: "The queue was missing or draining. Create it again, and redrive the subscription's dead-letter queue."

      - alert: SpoolraftSubscriptionEvicted
        expr: |
          max by (job, spool, topic) (spoolraft_topic_evicted_total) - max by (job, spool, topic) (min_over_time(spoolraft_topic_evicted_total[1h])) > 0
          or max by (job, spool, topic) (spoolraft_topic_evicted_total) - (
            max by (job, spool, topic) (last_over_time(spoolraft_topic_evicted_total[14d] offset 1h))
            or 0 * max by (job, spool, topic) (spoolraft_topic_evicted_total)
          ) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftsubscriptionevicted
          summary: "Topic {{ $labels.topic }} removed {{ $value | humanize }} subscriptions of missing queues in spool {{ $labels.spool }} of {{ $labels.job }} in the last hour"
          description: "The topic was full. If such a queue returns, it gets no copies until it subscribes again. Check the subscriptions with `spoolraft topic get`."

      - alert: SpoolraftPublishesUnrouted
        expr: |
          max by (job, spool, topic) (spoolraft_topic_unrouted_total) - max by (job, spool, topic) (min_over_time(spoolraft_topic_unrouted_total[1h])) > 0
          or max by (job, spool, topic) (spoolraft_topic_unrouted_total) - (
            max by (job, spool, topic) (last_over_time(spoolraft_topic_unrouted_total[14d] offset 1h))
            or 0 * max by (job, spool, topic) (spoolraft_topic_unrouted_total)
          ) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/topics.md#try-a-message
          summary: "{{ $value | humanize }} publishes to topic {{ $labels.topic }} reached no queue in spool {{ $labels.spool }} of {{ $labels.job }} in the last hour"
          description: "These messages were dropped. Run `spoolraft topic match` to see why, or silence this alert for a topic that is meant to drop messages."

      - alert: SpoolraftChannelQuarantined
        expr: max by (job, channel) (spoolraft_channel_quarantined) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#quarantine
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} is quarantined and rejects deliveries"
          description: "`spoolraft channel status {{ $labels.channel }}` shows the cause. The channel resumes by itself once that is fixed."

      - alert: SpoolraftChannelRejecting
        # The long range covers quiet channels, and requests without any credentials, which may be a scanner's.
        # Those must come at different times, unlike the few with which an operator tries the address.
        # The parts with a kind cover a channel that accepts other deliveries. The range of 4 minutes ignores a failover,
        # and a single large body counts because no retry can deliver it. A limit counts once it turns away most deliveries, except those of Kafka, which wait.
        expr: |
          (sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result="rejected"}[15m])) >= 3
            unless sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result="accepted"}[15m])) > 0)
          or (sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result!="accepted"}[12h])) >= 3
            and (sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result="rejected"}[12h])) > 0
              or count_over_time((sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result="anonymous"}[30m])) > 0)[12h:15m]) > 3)
            unless sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result="accepted"}[12h])) > 0)
          or on (job, channel) (
            sum by (job, channel, kind) (rate(spoolraft_channel_outcomes_total{kind!~"processed|duplicate|final_status|no_credentials|in_flight|rate_limited|overloaded"}[4m]))
              > on (job, channel) group_left 0.05 * sum by (job, channel) (rate(spoolraft_channel_deliveries_total{result!="anonymous"}[4m]))
              unless on (job, channel) spoolraft_channel_kafka_waiting_partitions > 0
            or sum by (job, channel, kind) (rate(spoolraft_channel_outcomes_total{kind=~"rate_limited|overloaded"}[4m]))
              > on (job, channel) group_left sum by (job, channel) (rate(spoolraft_channel_deliveries_total{result="accepted"}[4m]))
              unless on (job, channel) spoolraft_channel_kafka_waiting_partitions
            or sum by (job, channel, kind) (increase(spoolraft_channel_outcomes_total{kind=~"invalid_signature|invalid_dedup_key|key_reused"}[1h])) >= 3
              > on (job, channel) group_left 0.05 * sum by (job, channel) (increase(spoolraft_channel_deliveries_total{result!="anonymous"}[1h]))
              and sum by (job, channel, kind) (increase(spoolraft_channel_outcomes_total{kind=~"invalid_signature|invalid_dedup_key|key_reused"}[15m])) > 0
            or sum by (job, channel, kind) (
              spoolraft_channel_outcomes_total{kind="payload_too_large"}
              unless (spoolraft_channel_outcomes_total == last_over_time(spoolraft_channel_outcomes_total{kind="payload_too_large"}[1h] offset 15m)
                unless on (job, instance) time() - process_start_time_seconds < 900)
            )
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#monitor-channels
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} rejects {{ with $labels.kind }}deliveries with {{ . }}{{ else }}all of its deliveries{{ end }}"
          description: "`spoolraft channel status {{ $labels.channel }}` on each node shows the latest causes. Fix them, and then redeliver the events of a sender that does not retry."

      - alert: SpoolraftScheduleBlocked
        # Ticks are often dropped before the first scrape after an outage, which increase() would miss.
        expr: |
          max by (job, spool, schedule) (spoolraft_schedule_blocked) == 1
          or sum by (job, spool, schedule, outcome) (
            spoolraft_schedule_ticks_total{outcome="dropped"} > 0
            unless (spoolraft_schedule_ticks_total == last_over_time(spoolraft_schedule_ticks_total{outcome="dropped"}[1h] offset 15m)
              unless on (job, instance) time() - process_start_time_seconds < 900)
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftscheduleblocked
          summary: "{{ with $labels.schedule }}Schedule {{ . }}{{ else }}A schedule{{ end }} in spool {{ $labels.spool }} of {{ $labels.job }} {{ if $labels.outcome }}has dropped ticks that it missed{{ else }}cannot store its message{{ end }}"
          description: >-
            {{ if $labels.outcome }}The schedule was blocked{{ if not $labels.schedule }} or deleted,{{ end }} or the cluster was down, and the leader's log has the times. Send any that must still run. `--missed all` keeps such ticks.
            {{- else }}`spoolraft schedule {{ with $labels.schedule }}get {{ . }}{{ else }}list{{ end }} --spool {{ $labels.spool }}` shows the cause. The schedule continues by itself once that is fixed.{{ end }}

      - alert: SpoolraftChannelDegraded
        expr: max by (job, channel) (spoolraft_channel_degraded) == 1
        for: 2m # a single failure sets the metric for one minute
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#when-the-key-store-fails
          summary: "The key store of channel {{ $labels.channel }} of {{ $labels.job }} is failing or has evicted keys"
          description: "Depending on the channel's policy, deliveries are rejected or not deduplicated. `spoolraft channel status {{ $labels.channel }}` shows the error."

      - alert: SpoolraftChannelKeysAtRisk
        expr: max by (job, channel) (spoolraft_channel_warning) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/channels.md#keep-keys-in-redis
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} may lose deduplication keys"
          description: "Its Redis can evict keys, or does not report whether it can. `spoolraft channel status {{ $labels.channel }}` shows what to change."

      - alert: SpoolraftChannelTopicUnread
        expr: max by (job, channel) (spoolraft_channel_kafka_unread_partitions + spoolraft_channel_kafka_missing_topics) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#when-records-do-not-arrive
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} is not reading all of its Kafka topics"
          description: "A topic is missing or forbidden, partitions have no reader, or a node cannot measure the lag, as when Kafka rejects its credentials. `spoolraft channel status {{ $labels.channel }}` on each node shows the cause."

      - alert: SpoolraftChannelGroupShared
        expr: max by (job, channel) (spoolraft_channel_kafka_foreign_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#another-cluster-in-the-group
          summary: "Another cluster takes Kafka records of channel {{ $labels.channel }} of {{ $labels.job }}"
          description: "A restored copy, or another cluster with the same consumer group, reads some of its partitions. Stop that cluster."

      - alert: SpoolraftChannelPartitionWaiting
        expr: spoolraft_channel_kafka_waiting_partitions > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#a-partition-is-waiting
          summary: "Channel {{ $labels.channel }} on {{ $labels.instance }} cannot deliver the next record of a Kafka partition"
          description: "Its destination is unavailable, one record hangs or crashes the server, or Kafka refuses to serve the partition from its position. `spoolraft channel status {{ $labels.channel }}` on that node shows the error."

      - alert: SpoolraftChannelRecordsDeleted
        # The counter can be above 0 at its first scrape, which increase() alone would miss.
        expr: >-
          sum by (job, channel) (
            (spoolraft_channel_kafka_deleted_records_total > 0 unless last_over_time(spoolraft_channel_kafka_deleted_records_total[10m] offset 1h))
            or increase(spoolraft_channel_kafka_deleted_records_total[1h])
          ) > 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#deleted-records
          summary: "Kafka deleted records before channel {{ $labels.channel }} of {{ $labels.job }} read them"
          description: "These records were never processed. Send them again from their source, and raise the topic's retention. `spoolraft channel status {{ $labels.channel }}` shows the count."

      - alert: SpoolraftChannelDeadLetters
        expr: >-
          sum by (job, channel) (
            (spoolraft_channel_kafka_dead_letters_total > 0 unless last_over_time(spoolraft_channel_kafka_dead_letters_total[10m] offset 15m))
            or increase(spoolraft_channel_kafka_dead_letters_total[15m])
          ) > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#dead-letters
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} is moving Kafka records to its dead-letter topic"
          description: "`spoolraft channel status {{ $labels.channel }}` on each node shows the last error. Fix the cause, and run `spoolraft channel replay {{ $labels.channel }}` before Kafka deletes them."

      - alert: SpoolraftChannelRecordsSkipped
        expr: >-
          sum by (job, channel) (
            (spoolraft_channel_kafka_group_skips_total > 0 unless last_over_time(spoolraft_channel_kafka_group_skips_total[10m] offset 15m))
            or increase(spoolraft_channel_kafka_group_skips_total[15m]) > 0
          )
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#repeated-and-skipped-records
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} has skipped Kafka records"
          description: "Something else uses or has reset the consumer group. `spoolraft channel status {{ $labels.channel }}` on each node shows the cause and the offsets."

      - alert: SpoolraftChannelLagNotShrinking
        # A busy topic always has some lag, so a lag of less than a minute's work does not count.
        expr: |
          max by (job, channel) (max_over_time(spoolraft_channel_kafka_topic_lag_records[5m]))
            >= min by (job, channel) (min_over_time(spoolraft_channel_kafka_topic_lag_records[5m] offset 10m))
          and max by (job, channel) (spoolraft_channel_kafka_topic_lag_records) > 0
          unless max by (job, channel) (spoolraft_channel_kafka_topic_lag_records)
            < 60 * sum by (job, channel) (rate(spoolraft_channel_kafka_records_total[5m]))
        for: 20m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/kafka.md#the-lag-does-not-shrink
          summary: "Channel {{ $labels.channel }} of {{ $labels.job }} is not catching up with its Kafka topics"
          description: "Kafka deletes unread records when their retention ends."

      - alert: SpoolraftBackupOld
        # Without a known interval, the limit is a day, plus two hours that allow for daily backups.
        # A node forgets the time of a confirmation when it restarts, so the rule looks at earlier samples too.
        # A cluster without any confirmed backup counts once it has been scraped for that long.
        expr: |
          time() - max by (job) (spoolraft_backup_due_timestamp_seconds > 0) > 0
          or (
            time() - max by (job) (max_over_time(spoolraft_backup_confirmed_timestamp_seconds[26h])) > 26 * 3600
            and on (job) (spoolraft_backup_confirmed_timestamp_seconds > 0 or spoolraft_backup_confirmed_timestamp_seconds offset 26h)
            unless on (job) spoolraft_backup_due_timestamp_seconds > 0
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/backup-and-restore.md#schedule-backups
          summary: "No backup of {{ $labels.job }} has been confirmed for two intervals of its job, or for a day if the interval is unknown"
          description: "Read the log of the backup job, whose last step must be `spoolraft backup confirm`."

      - alert: SpoolraftCertificateExpires
        expr: spoolraft_certificate_expiry_timestamp_seconds - time() and spoolraft_certificate_renewal_due > 0
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/tls.md#renew-certificates
          summary: "The {{ $labels.certificate }} certificate chain of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "The node's certificate, an intermediate or the CA is about to expire. Replace the files, and the node reloads them."

      - alert: SpoolraftCertificateOverdue
        expr: spoolraft_certificate_renewal_due == 2 or spoolraft_certificate_expiry_timestamp_seconds - time() < 0
        labels: {severity: critical}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/tls.md#renew-certificates
          summary: "The {{ $labels.certificate }} certificate chain of {{ $labels.instance }} is about to expire, or has expired"
          description: "After the expiry, new connections fail and the node cannot restart. Replace the files now. `spoolraft cluster status` names the certificate."

      - alert: SpoolraftAPIKeyExpires
        expr: min by (job) (spoolraft_api_key_expiry_timestamp_seconds > 0) - time()
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/api-keys.md#rotate-or-revoke-a-key
          summary: "An API key of {{ $labels.job }} expires in {{ $value | humanizeDuration }}"
          description: "`spoolraft cluster status` names it. Give its programs a new key, and then revoke it."

      - alert: SpoolraftFileRejected
        expr: spoolraft_file_rejected == 1
        for: 1m # a certificate and its key are replaced one after the other
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftfilerejected
          summary: "{{ $labels.instance }} has rejected a change to --{{ $labels.flag }}"
          description: "The previous version stays in use, so a removed key still works, and the node cannot restart. `spoolraft cluster status` shows the error."

      - alert: SpoolraftQueueFileRefused
        expr: spoolraft_refused_files > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/guides/queue-files.md#when-a-node-cannot-apply-a-file
          summary: "{{ $labels.instance }} cannot apply {{ $value }} of its queue files"
          description: "What they declare is missing, so a new subscriber gets no copies. `spoolraft cluster status` names the files and the causes."

      - alert: SpoolraftFilesDiffer
        expr: max by (job, flag) (spoolraft_file_differs) == 1
        for: 10m # allows for a change that reaches the nodes one by one
        labels: {severity: warning}
        annotations:
          runbook_url: https://github.com/spoolraft/spoolraft/blob/main/docs/operations/monitoring.md#spoolraftfilesdiffer
          summary: "The nodes of {{ $labels.job }} have different keys in --{{ $labels.flag }}"
          description: "A key works at some nodes and fails at others. `spoolraft cluster status` names the nodes. Give every node the same file."

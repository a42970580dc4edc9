# Alerts for Prometheus, one group of nodes a job: see docs/operations.md, "Watch it".
groups:
  - name: spoolraft
    rules:
      - alert: SpoolraftNoLeader
        # A leader whose own scrape fails is known to the others. A job that answers no scrape at all has none.
        expr: (max by (job) (spoolraft_raft_leader_known) or 0 * max by (job) (up{job=~"spoolraft.*"})) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and takes no changes"
          description: A majority of the voters is down or cut off. Bring back the nodes that `spoolraft cluster status` misses, with their directories.

      - alert: SpoolraftNodeLost
        # As the leader sees it: a node that is cut off misses all the others.
        expr: spoolraft_member_reachable == 0 and on (job, instance) spoolraft_raft_is_leader == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} does not hear of {{ $labels.member }}"
          description: The cluster goes on, and can lose fewer nodes than it should. Start the node again, or replace it.

      - alert: SpoolraftNodeOutdated
        expr: max by (job, member) (spoolraft_member_outdated) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.job }} runs a version that can't read the log"
          description: It gets nothing and counts as lost. Start it with the version of the other nodes.

      - alert: SpoolraftStatesDiffer
        expr: spoolraft_state_divergences_total > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} saw another node with a different state"
          description: This is a bug. Stop the nodes, keep their directories, and report it.

      - alert: SpoolraftOldCopy
        expr: max by (job, member) (spoolraft_member_set_back) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.job }} was started on an older copy of its data directory, or on a copy of one in use"
          description: What it had acknowledged is missing there. Stop that process; start the node with its latest directory, or with an empty one.

      - alert: SpoolraftClusterSplit
        expr: max by (job) (spoolraft_cluster_split) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Nodes of {{ $labels.job }} belong to different clusters"
          description: Each stores the same keyed send. `spoolraft cluster status`, asked at each node, names them. Keep one cluster; start the nodes of the other with empty directories.

      - alert: SpoolraftNodeFull
        expr: spoolraft_node_full == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has too little {{ $labels.resource }} left to store more"
          description: For memory the cluster refuses sends with 507, for disk space once a majority lacks it. Receive and settle messages, delete some, or give the node more.

      - alert: SpoolraftDiskNearlyFull
        expr: spoolraft_disk_free_bytes < 2 * spoolraft_disk_reserved_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          description: Sends are refused once half of that is gone. Make room, or move the data to a larger disk.

      - alert: SpoolraftClockOff
        expr: abs(spoolraft_clock_offset_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
          description: Windows, delays and leases follow the leader's clock. Look at what sets the time on that machine.

      - alert: SpoolraftClocksDisagree
        expr: max by (job) (spoolraft_clocks_disagree) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No majority of the nodes of {{ $labels.job }} agrees on the time"
          description: Nothing ends early, but windows, delays and leases may last longer. `spoolraft cluster status` has the clocks; look at what sets the time on these machines.

      - alert: SpoolraftUnknownOutcomes
        expr: >-
          sum by (job) (increase(spoolraft_http_requests_total{outcome="operation_unconfirmed"}[5m])) > 10
          or sum by (job) (increase(spoolraft_http_batch_items_total{outcome="operation_unconfirmed"}[5m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} left the outcome of {{ $value | humanize }} changes unknown within 5 minutes"
          description: Keyed sends that are repeated are stored once; anything else may be there twice or not at all. Look for elections and slow disks.

      - alert: SpoolraftMessagesFailed
        expr: max by (job, spool) (spoolraft_spool_messages{state="failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} messages of {{ $labels.job }}'s spool {{ $labels.spool }} have failed"
          description: They stay until somebody recovers or discards them, or their retention ends. `spoolraft_queue_messages` and the console say in which queues they are.

      - alert: SpoolraftBacklogOld
        expr: max by (job, spool) (spoolraft_spool_waiting_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A message of {{ $labels.job }}'s spool {{ $labels.spool }} has waited {{ $value | humanizeDuration }} to be received"
          description: Its queue is paused, or too few receive from it. `spoolraft_queue_oldest_message_age_seconds` and the console say which it is.

      - alert: SpoolraftSpoolNearlyFull
        expr: max by (job, spool, cap) (spoolraft_spool_used_ratio) > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }}'s spool {{ $labels.spool }} has used {{ $value | humanizePercentage }} of its {{ $labels.cap }}"
          description: Beyond its cap sends to it are refused. Receive and settle messages, or raise the cap.

      - alert: SpoolraftChannelQuarantined
        expr: max by (job, channel) (spoolraft_channel_quarantined) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} refuses deliveries of the channel {{ $labels.channel }}"
          description: "`spoolraft channel status {{ $labels.channel }}` says why. Mend that; the channel goes on by itself."

      - alert: SpoolraftChannelDegraded
        expr: max by (job, channel) (spoolraft_channel_degraded) == 1
        for: 2m # one failure shows for a minute
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} can't keep the keys of the channel {{ $labels.channel }}"
          description: "By the channel's policy its deliveries are not checked for repeats, or refused. `spoolraft channel status {{ $labels.channel }}` says which, and what is wrong with the store."

      - alert: SpoolraftChannelTopicUnread
        expr: max by (job, channel) (spoolraft_channel_kafka_unread_partitions + spoolraft_channel_kafka_missing_topics) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Nobody reads a part of the Kafka topics of {{ $labels.job }}'s channel {{ $labels.channel }}"
          description: "`spoolraft channel status {{ $labels.channel }}` says which, with the last error."

      - alert: SpoolraftCertificateExpires
        expr: spoolraft_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Put a new one in place of its files. The node reads them again without a restart.

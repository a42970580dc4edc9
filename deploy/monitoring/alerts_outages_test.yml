# promtool test rules alerts_outages_test.yml
# Each test lists all alerts that fire at any time during an incident.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: all pods are pending
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1 1 stale}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1 1 stale}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1 1 stale}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 4m
        exp_samples: [{labels: '{alertname="SpoolraftClusterMissing"}', value: 1}]

  - name: after a restore, the other pods are pending
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_voters_may_fail{job="spoolraft", instance="a"}', values: 1 0x19}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 17m
        exp_samples: [{labels: '{alertname="SpoolraftNoRedundancy"}', value: 1}]

  - name: after a restore on new machines, one node never starts and one never joins
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_voters_may_fail{job="spoolraft", instance="a"}', values: 0x20}
      - {series: 'up{job="spoolraft", instance="b"}', values: 0x20}
      - {series: 'up{job="spoolraft", instance="c"}', values: 1x20}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="c"}', values: 0x20}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="c"}', values: 0x20}
      - {series: 'spoolraft_voters_may_fail{job="spoolraft", instance="c"}', values: 0x20}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 17m
        exp_samples: [{labels: '{alertname="SpoolraftNoRedundancy"}', value: 1}, {labels: '{alertname="SpoolraftNodeNotServing"}', value: 1}]

  - name: a node keeps crashing
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x10}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1x10}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1x10}
      - {series: 'up{job="spoolraft", instance="b"}', values: 0 0 1 0 0 1 0 0 1 0}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="b"}', values: _ _ 1 stale _ 1 stale _ 1 stale}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="b"}', values: _ _ 1 stale _ 1 stale _ 1 stale}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 9m
        exp_samples: [{labels: '{alertname="SpoolraftNodeNotServing"}', value: 1}]

  - name: no leader lasts
    interval: 15s
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x15}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 0 0 1 0 0 1 0 0 1 0 0 1 1}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 0 0 1 0 0 1 0 0 1 0 0 1 1}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 3m
        exp_samples: [{labels: '{alertname="SpoolraftClusterUnstable"}', value: 1}]

  - name: a healthy node keeps rejecting requests
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x15}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1x15}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1x15}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", outcome="unavailable"}', values: 0+60x15}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 12m
        exp_samples: [{labels: '{alertname="SpoolraftRequestsRejected"}', value: 1}]

  - name: a single node is meant to have no redundancy
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1x20}
      - {series: 'spoolraft_voters_may_fail{job="spoolraft", instance="a"}', values: 0x20}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 17m

  - name: a rolling restart raises no alert
    interval: 1m
    input_series:
      - {series: 'up{job="spoolraft", instance="a"}', values: 1 0 1x18}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="a"}', values: 1 stale 1x18}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="a"}', values: 1 stale 1x18}
      - {series: 'spoolraft_voters_may_fail{job="spoolraft", instance="a"}', values: 1 stale 0 0 1x16}
      - {series: 'up{job="spoolraft", instance="b"}', values: 1 1 0 1x17}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="b"}', values: 1 1 stale 1x17}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="b"}', values: 1 1 stale 1x17}
      - {series: 'up{job="spoolraft", instance="c"}', values: 1 1 1 0 1x16}
      - {series: 'spoolraft_raft_leader_known{job="spoolraft", instance="c"}', values: 1 1 1 stale 1x16}
      - {series: 'spoolraft_cluster_healthy{job="spoolraft", instance="c"}', values: 1 1 1 stale 1x16}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", outcome="unavailable"}', values: 0 9 18 27x17}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 19m

  - name: each node rejects requests while it catches up after a slow restart
    interval: 1m
    input_series:
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", outcome="unavailable"}', values: 0 9 18 27x10}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="b", outcome="unavailable"}', values: 0x4 9 18 27x6}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="c", outcome="unavailable"}', values: 0x8 9 18 27x2}
    promql_expr_test:
      - expr: group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 12m

# promtool test rules alerts_day_test.yml
# This test spans more than a day, so it evaluates the rules less often than alerts_test.yml.
rule_files: [alerts.yml]
evaluation_interval: 5m
tests:
  - name: an old or missing backup alerts, but a restart or a new cluster does not
    interval: 5m
    input_series:
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="stopped", instance="a"}', values: 1x320}
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="never", instance="a"}', values: 0x320}
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="new", instance="a"}', values: _x200 0x120}
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="restarted", instance="a"}', values: 0x100 30000x10 0x210}
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="restarted", instance="b"}', values: 0x320}
    promql_expr_test:
      - {expr: 'count by (job) (ALERTS{alertstate="firing"})', eval_time: 25h}
      - expr: count by (job) (ALERTS{alertstate="firing"})
        eval_time: 26h10m
        exp_samples: [{labels: '{job="never"}', value: 1}, {labels: '{job="stopped"}', value: 1}]
  - name: a job with a known interval alerts once it has missed two, and no sooner
    interval: 5m
    input_series:
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="hourly", instance="a"}', values: 1x320}
      - {series: 'spoolraft_backup_due_timestamp_seconds{job="hourly", instance="a"}', values: 7201x320}
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="weekly", instance="a"}', values: 1x320}
      - {series: 'spoolraft_backup_due_timestamp_seconds{job="weekly", instance="a"}', values: 1209601x320}
      - {series: 'spoolraft_backup_due_timestamp_seconds{job="weekly", instance="new"}', values: 0x320}
      - {series: 'spoolraft_backup_confirmed_timestamp_seconds{job="unknown", instance="a"}', values: 1x320}
      - {series: 'spoolraft_backup_due_timestamp_seconds{job="unknown", instance="a"}', values: 0x320}
    promql_expr_test:
      - {expr: 'count by (job) (ALERTS{alertstate="firing"})', eval_time: 2h}
      - {expr: 'count by (job) (ALERTS{alertstate="firing"})', eval_time: 2h10m, exp_samples: [{labels: '{job="hourly"}', value: 1}]}
      - expr: count by (job) (ALERTS{alertstate="firing"})
        eval_time: 26h10m
        exp_samples: [{labels: '{job="hourly"}', value: 1}, {labels: '{job="unknown"}', value: 1}]
  - name: a channel that rejects everything alerts, but noise beside good deliveries does not
    interval: 5m
    input_series:
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="wrong-secret", result="accepted"}', values: 0+10x12 120x24}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="wrong-secret", result="rejected"}', values: 0x12 10+10x24}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="unsigned", result="accepted"}', values: 0x36}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="unsigned", result="anonymous"}', values: 0+1x36}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="b", channel="forged", result="accepted"}', values: 0+1x36}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="forged", result="rejected"}', values: 0+1000x36}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="scanned", result="accepted"}', values: 0 1x24 2x11}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="scanned", result="anonymous"}', values: 0+1000x36}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="idle", result="rejected"}', values: 7x16 8x19}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="idle", result="anonymous"}', values: 0x16 1x19}
    promql_expr_test:
      - expr: count by (channel) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples: [{labels: '{channel="unsigned"}', value: 1}, {labels: '{channel="wrong-secret"}', value: 1}]

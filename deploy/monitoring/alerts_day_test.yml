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

# promtool test rules alerts_hours_test.yml
# These tests span hours, so they evaluate the rules less often than alerts_test.yml.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a group is stalled after an hour, or after a quarter of the retention if there is one
    interval: 1m
    input_series:
      - {series: 'spoolraft_spool_blocked_seconds{job="spoolraft", instance="a", spool="long"}', values: 0+60x70}
      - {series: 'spoolraft_spool_blocked_retention_ratio{job="spoolraft", instance="a", spool="long"}', values: 0+0.0002x70}
      - {series: 'spoolraft_spool_blocked_seconds{job="spoolraft", instance="a", spool="short"}', values: 0+60x9 0x60}
      - {series: 'spoolraft_spool_blocked_retention_ratio{job="spoolraft", instance="a", spool="short"}', values: 0+0.1x9 0x60}
      - {series: 'spoolraft_spool_blocked_seconds{job="spoolraft", instance="a", spool="none"}', values: 0+60x70}
      - {series: 'spoolraft_spool_blocked_retention_ratio{job="spoolraft", instance="a", spool="none"}', values: 0x70}
    promql_expr_test:
      - {expr: count by (spool) (ALERTS), eval_time: 2m}
      - {expr: count by (spool) (ALERTS), eval_time: 3m, exp_samples: [{labels: '{spool="short"}', value: 1}]}
      - {expr: count by (spool) (ALERTS), eval_time: 59m}
      - {expr: count by (spool) (ALERTS), eval_time: 62m, exp_samples: [{labels: '{spool="long"}', value: 1}, {labels: '{spool="none"}', value: 1}]}

  - name: expiries alert for an hour, also after an outage, but a deleted queue or a restart does not
    interval: 1m
    input_series:
      - {series: 'spoolraft_spool_expired_messages{job="spoolraft", instance="a", spool="deletion", outcome="deleted"}', values: 9x4 4x4 6x200}
      - {series: 'spoolraft_spool_expired_messages{job="spoolraft", instance="a", spool="outage", outcome="deleted"}', values: 1x4 _x100 5x100}
      - {series: 'spoolraft_spool_expired_messages{job="spoolraft", instance="a", spool="restart", outcome="deleted"}', values: 7x4 0 7x200}
      - {series: 'spoolraft_spool_expired_messages{job="spoolraft", instance="b", spool="restart", outcome="deleted"}', values: 7x205}
    promql_expr_test:
      - {expr: count by (spool) (ALERTS), eval_time: 8m}
      - {expr: count by (spool) (ALERTS), eval_time: 11m, exp_samples: [{labels: '{spool="deletion"}', value: 1}]}
      - {expr: count by (spool) (ALERTS), eval_time: 110m, exp_samples: [{labels: '{spool="outage"}', value: 1}]}
      - {expr: count by (spool) (ALERTS), eval_time: 180m}

  - name: a Kafka lag alerts unless it shrinks or is small for its channel
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_kafka_topic_lag_records{job="spoolraft", instance="a", channel="stuck"}', values: 5x60}
      - {series: 'spoolraft_channel_kafka_records_total{job="spoolraft", instance="a", channel="stuck"}', values: 0x60}
      - {series: 'spoolraft_channel_kafka_topic_lag_records{job="spoolraft", instance="a", channel="growing"}', values: 1000+100x60}
      - {series: 'spoolraft_channel_kafka_records_total{job="spoolraft", instance="a", channel="growing"}', values: 0+10x60}
      - {series: 'spoolraft_channel_kafka_topic_lag_records{job="spoolraft", instance="a", channel="shrinking"}', values: 0x15 90000-100x45}
      - {series: 'spoolraft_channel_kafka_records_total{job="spoolraft", instance="a", channel="shrinking"}', values: 0+100x60}
      - {series: 'spoolraft_channel_kafka_topic_lag_records{job="spoolraft", instance="a", channel="busy"}', values: 1000x60}
      - {series: 'spoolraft_channel_kafka_records_total{job="spoolraft", instance="a", channel="busy"}', values: 0+60000x60}
      - {series: 'spoolraft_channel_kafka_topic_lag_records{job="spoolraft", instance="a", channel="idle"}', values: 0x60}
      - {series: 'spoolraft_channel_kafka_records_total{job="spoolraft", instance="a", channel="idle"}', values: 0x60}
    promql_expr_test:
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 20m}
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 38m, exp_samples: [{labels: '{channel="stuck"}', value: 1}, {labels: '{channel="growing"}', value: 1}]}
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 55m, exp_samples: [{labels: '{channel="stuck"}', value: 1}, {labels: '{channel="growing"}', value: 1}]}

  - name: Kafka dead letters alert while they grow
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_kafka_dead_letters_total{job="spoolraft", instance="a", channel="growing"}', values: 0+4x60}
      - {series: 'spoolraft_channel_kafka_dead_letters_total{job="spoolraft", instance="a", channel="once"}', values: 3x60}
      - {series: 'spoolraft_channel_kafka_dead_letters_total{job="spoolraft", instance="a", channel="never"}', values: 0x60}
    promql_expr_test:
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: [{labels: '{channel="growing"}', value: 1}, {labels: '{channel="once"}', value: 1}]}
      - {expr: 'count by (channel) (ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [{labels: '{channel="growing"}', value: 1}]}

  - name: deleted Kafka records alert for an hour, even if the first scrape already counts them
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_kafka_deleted_records_total{job="spoolraft", instance="a", channel="from-the-start"}', values: 7x200}
      - {series: 'spoolraft_channel_kafka_deleted_records_total{job="spoolraft", instance="a", channel="later"}', values: 0x100 7x100}
      - {series: 'spoolraft_channel_kafka_deleted_records_total{job="spoolraft", instance="a", channel="never"}', values: 0x200}
    promql_expr_test:
      - {expr: 'count by (channel) (ALERTS)', eval_time: 1m, exp_samples: [{labels: '{channel="from-the-start"}', value: 1}]}
      - {expr: 'count by (channel) (ALERTS)', eval_time: 90m}
      - {expr: 'count by (channel) (ALERTS)', eval_time: 150m, exp_samples: [{labels: '{channel="later"}', value: 1}]}
      - {expr: 'count by (channel) (ALERTS)', eval_time: 170m}

  - name: a repair alerts for an hour, even if it happened before the first scrape
    interval: 1m
    input_series:
      - {series: 'spoolraft_payloads_repaired_total{job="spoolraft", instance="a"}', values: 2x90}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 59m, exp_samples: [{value: 1}]}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 61m}

# promtool test rules alerts_losses_test.yml
# Each test puts lost messages beside the healthy use that resembles them.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: rejected sends alert if they last
    interval: 1m
    input_series:
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send", outcome="queue_not_found"}', values: 0+9x15}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="sqs_send_message", outcome="forbidden"}', values: 0+9x15}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="publish", outcome="topic_not_found"}', values: 0+9x4 36x10}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send_batch", outcome="client_gone"}', values: 0+9x15}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="ack_and_send", outcome="stale_token"}', values: 0+9x15}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="receive", outcome="rate_limited"}', values: 0+9x15}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="not_found", outcome="unauthenticated"}', values: 0+9x15}
    promql_expr_test:
      - expr: group by (operation) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 15m
        exp_samples:
          - {labels: '{operation="send"}', value: 1}
          - {labels: '{operation="sqs_send_message"}', value: 1}

  - name: a channel that accepts deliveries alerts over a lasting share of errors, or one large body
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="failing", result="accepted"}', values: 0+100x30}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="failing", kind="step_failed"}', values: 0+20x10 200x19}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="large", result="accepted"}', values: 0+100x30}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="large", kind="payload_too_large"}', values: _x3 1x27}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="rare", result="accepted"}', values: 0+100x30}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="rare", kind="step_failed"}', values: 0+1x30}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="failover", result="accepted"}', values: 0+100x30}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="failover", kind="operation_unconfirmed"}', values: 0x5 90x24}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="limited", result="accepted"}', values: 0+100x30}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="limited", kind="rate_limited"}', values: 0+90x30}
    promql_expr_test:
      - expr: group by (channel) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 25m
        exp_samples:
          - {labels: '{channel="failing"}', value: 1}
          - {labels: '{channel="large"}', value: 1}
      - {expr: ALERTS, eval_time: 25m}

  - name: dropped ticks alert, also before the first scrape after an outage
    interval: 1m
    input_series:
      - {series: 'spoolraft_schedule_ticks_total{job="spoolraft", instance="a", schedule="unblocked", outcome="dropped"}', values: 0x5 3x40}
      - {series: 'spoolraft_schedule_ticks_total{job="spoolraft", instance="a", schedule="never", outcome="dropped"}', values: 0x45}
      - {series: 'spoolraft_schedule_ticks_total{job="spoolraft", instance="b", schedule="outage", outcome="dropped"}', values: 0 stale _x12 3x32}
    promql_expr_test:
      - expr: group by (schedule) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 40m
        exp_samples:
          - {labels: '{schedule="unblocked"}', value: 1}
          - {labels: '{schedule="outage"}', value: 1}
      - {expr: ALERTS, eval_time: 40m}

  - name: the shared series of a spool with many schedules alert
    interval: 1m
    input_series:
      - {series: 'spoolraft_schedule_ticks_total{job="spoolraft", instance="a", spool="dropping", outcome="dropped"}', values: _x5 3x10}
      - {series: 'spoolraft_schedule_blocked{job="spoolraft", instance="a", spool="blocked"}', values: 0x5 1x10}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 14m, exp_samples: [{value: 2}]}

  - name: dropped ticks alert if a restarted node reaches its earlier count
    interval: 1m
    input_series:
      - {series: 'spoolraft_schedule_ticks_total{job="spoolraft", instance="a", schedule="again", outcome="dropped"}', values: 1x30 stale _ 1x10}
      - {series: 'process_start_time_seconds{job="spoolraft", instance="a"}', values: 0x30 stale _ 1980x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [{value: 1}]}

  - name: records that go to another reader alert, but the jump after a crash does not
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_kafka_group_skips_total{job="spoolraft", instance="a", channel="shared"}', values: 0x20 1x24}
      - {series: 'spoolraft_channel_kafka_group_skips_total{job="spoolraft", instance="a", channel="crash"}', values: 0x45}
      - {series: 'spoolraft_channel_kafka_jumps_total{job="spoolraft", instance="a", channel="crash"}', values: 0x20 1x24}
    promql_expr_test:
      - expr: group by (channel) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 40m
        exp_samples:
          - {labels: '{channel="shared"}', value: 1}
      - {expr: ALERTS, eval_time: 40m}

  - name: slow losses alert, but one mistake and an operator's trial do not
    interval: 1m
    input_series:
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send", outcome="queue_not_found"}', values: 0x9 50x19 100x19 150x19}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="publish", outcome="topic_not_found"}', values: 0x9 50x59}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="tried", result="anonymous"}', values: 0x5 3x63}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="half", result="accepted"}', values: 0+0.1x69}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="half", kind="invalid_signature"}', values: 0x9 1x9 2x9 3x9 4x9 5x9 6x9}
    promql_expr_test:
      - expr: group by (operation, channel) (last_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 69m
        exp_samples:
          - {labels: '{operation="send"}', value: 1}
          - {labels: '{channel="half"}', value: 1}

  - name: a periodic producer's rejected key alerts, but Basic authentication's first requests do not
    interval: 1m
    input_series:
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send", outcome="unauthenticated"}', values: 0x9 50x19 100x19 150x19}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="deliver", outcome="unauthenticated"}', values: 0+9x69}
    promql_expr_test:
      - expr: group by (operation) (last_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 69m
        exp_samples:
          - {labels: '{operation="send"}', value: 1}

  - name: rejected sends do not alert again after their cause is fixed
    interval: 1m
    input_series:
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send", outcome="queue_not_found"}', values: 0+9x20 180x49}
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{value: 1}]}
      - {expr: 'last_over_time(ALERTS{alertstate="firing"}[45m])', eval_time: 70m}

  - name: a limit that turns away most deliveries alerts, unless that is brief or the records wait in Kafka
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="limited", result="accepted"}', values: 0+10x15}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="limited", kind="rate_limited"}', values: 0+90x15}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="burst", result="accepted"}', values: 0+10x15}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="burst", kind="rate_limited"}', values: 0x4 900x10}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="topic", result="accepted"}', values: 0+10x15}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="topic", kind="rate_limited"}', values: 0+90x15}
      - {series: 'spoolraft_channel_kafka_waiting_partitions{job="spoolraft", instance="a", channel="topic"}', values: 0x15}
    promql_expr_test:
      - expr: group by (channel) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 15m
        exp_samples:
          - {labels: '{channel="limited"}', value: 1}

  - name: a large body alerts if a restarted node reaches its earlier count
    interval: 1m
    input_series:
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="again", kind="payload_too_large"}', values: 1x30 stale _ 1x10}
      - {series: 'process_start_time_seconds{job="spoolraft", instance="a"}', values: 0x30 stale _ 1980x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [{value: 1}]}

  - name: slow losses of large messages and of deliveries without a key alert, but a scanner's large bodies do not
    interval: 1m
    input_series:
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="send", outcome="payload_too_large"}', values: 0x9 5x19 10x19 15x19}
      - {series: 'spoolraft_http_requests_total{job="spoolraft", instance="a", operation="deliver", outcome="payload_too_large"}', values: 0+1x69}
      - {series: 'spoolraft_channel_deliveries_total{job="spoolraft", instance="a", channel="half", result="accepted"}', values: 0+0.1x69}
      - {series: 'spoolraft_channel_outcomes_total{job="spoolraft", instance="a", channel="half", kind="invalid_dedup_key"}', values: 0x9 1x9 2x9 3x9 4x9 5x9 6x9}
    promql_expr_test:
      - expr: group by (operation, channel) (last_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 69m
        exp_samples:
          - {labels: '{operation="send"}', value: 1}
          - {labels: '{channel="half"}', value: 1}

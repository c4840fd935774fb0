# promtool test rules silence.test.yml
# This case spans more than a day, so it evaluates the rules less often than alerts.test.yml does.
rule_files: [alerts.yml]
evaluation_interval: 30m

tests:
  - name: a source that stops fires, unless it is always quiet, pauses each night, is new or waits for its sink
    # The sources stop after 31 hours.
    interval: 5m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x397 }
      - { series: 'logagent_bytes_acked_total{entry="stopped"}', values: 0+9x372 3348x24 }
      - { series: 'logagent_oldest_unacked_age_seconds{entry="stopped"}', values: 0x397 }
      - { series: 'logagent_bytes_acked_total{entry="busy"}', values: 0+9x397 }
      - { series: 'logagent_oldest_unacked_age_seconds{entry="busy"}', values: 0x397 }
      - { series: 'logagent_bytes_acked_total{entry="quiet"}', values: 7x397 }
      - { series: 'logagent_oldest_unacked_age_seconds{entry="quiet"}', values: 0x397 }
      - { series: 'logagent_bytes_acked_total{entry="nightly"}', values: 0+9x84 756x71 765+9x215 2700x24 }
      - { series: 'logagent_oldest_unacked_age_seconds{entry="nightly"}', values: 0x397 }
      - { series: 'logagent_bytes_acked_total{entry="new"}', values: _x240 0+9x132 1188x24 }
      - { series: 'logagent_oldest_unacked_age_seconds{entry="new"}', values: 0x397 }
      - { series: 'logagent_bytes_acked_total{entry="blocked"}', values: 0+9x372 3348x24 }
      - { series: 'logagent_oldest_unacked_age_seconds{entry="blocked"}', values: 0x372 300+300x24 }
    promql_expr_test:
      - expr: &silent count by (entry) (ALERTS{alertname="LogagentSourceSilent",alertstate="firing"})
        eval_time: 31h30m
        exp_samples: []
      - { expr: *silent, eval_time: 32h30m, exp_samples: [{ labels: '{entry="stopped"}', value: 1 }] }

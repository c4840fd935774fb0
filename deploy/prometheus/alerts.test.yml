# promtool test rules alerts.test.yml
# Each sample is one minute: "0x9 5x9" is ten minutes of 0, then ten of 5. Each case lists all firing alerts.
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: an idle agent with a partial line and old losses and errors fires nothing
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x60 }
      - { series: 'up{job="node",instance="a"}', values: 0x60 }
      - { series: 'process_start_time_seconds{job="logagent",instance="a"}', values: -86400x60 }
      - { series: 'process_start_time_seconds{job="node",instance="a"}', values: 0+60x60 }
      - { series: 'logagent_host_bytes_acked_total{job="logagent",instance="a"}', values: 500x60 }
      - { series: 'logagent_host_bytes_behind{job="logagent",instance="a"}', values: 17x60 }
      - { series: 'logagent_host_oldest_unacked_age_seconds{job="logagent",instance="a"}', values: 0x60 }
      - { series: 'logagent_host_bytes_lost_total{job="logagent",instance="a"}', values: 70x20 _x10 70x29 }
      - { series: 'logagent_host_dead_letters_total{job="logagent",instance="a"}', values: 3x60 }
      - {
          series: 'logagent_sink_errors_total{job="logagent",instance="a",topic="t",code="EPIPE"}',
          values: 9x60,
        }
      - { series: 'logagent_reading_share{job="logagent",instance="a"}', values: 1x60 }
      - { series: 'logagent_flag{job="logagent",instance="a",flag="topic-one-replica"}', values: 1x60 }
    promql_expr_test:
      - { expr: "count_over_time(ALERTS[1h])", eval_time: 60m, exp_samples: [] }

  - name: a single restart fires nothing, although counters reset
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x9 0x2 1x17 }
      - {
          series: 'process_start_time_seconds{job="logagent",instance="a"}',
          values: -86400x9 stale _x2 750x17,
        }
      - { series: 'logagent_host_bytes_lost_total{job="logagent",instance="a"}', values: 70x9 stale _x2 0x17 }
      - {
          series: 'logagent_host_dead_letters_total{job="logagent",instance="a"}',
          values: 3x9 stale _x2 0x17,
        }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: [] }

  - name: a loss fires immediately, also on agent 0.1.0, and resolves after 15 minutes
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x30 }
      - { series: 'logagent_host_bytes_lost_total{job="logagent",instance="a"}', values: 0x9 70x20 }
      # The task is new, so this counter first appears with a nonzero value.
      - {
          series: 'logagent_bytes_lost_total{job="logagent",instance="a",entry="/a",topic="t"}',
          values: _x10 70x20,
        }
      - {
          series: 'logagent_bytes_lost_total{job="logagent",instance="old",entry="/a",topic="t"}',
          values: 0x9 1x20,
        }
    promql_expr_test:
      - {
          expr: &firing 'count by (alertname, instance) (ALERTS{alertstate="firing"})',
          eval_time: 9m,
          exp_samples: [],
        }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentLostBytes",instance="a"}', value: 1 }
          - { labels: '{alertname="LogagentLostBytes",instance="old"}', value: 1 }
      - { expr: *firing, eval_time: 26m, exp_samples: [] }

  - name: LogagentLostBytes ends when the gap is closed, also if the agent then stops, and fires for a later gap
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x12 }
      - series: 'logagent_host_bytes_lost_total{job="logagent",instance="a"}'
        values: 0 0 7x5 9x5
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="a",fate="lost"}'
        values: Inf Inf 5+60x2 Inf stale _ 5+60x5
      - series: 'logagent_host_bytes_lost_total{job="logagent",instance="late-mount"}'
        values: 0 0 7x11
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="late-mount",fate="lost"}'
        values: _ _ 5 Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="LogagentLostBytes",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentLostBytes",instance="a"}', value: 1 }

  - name: LogagentPossibleLoss ends when the gap is closed, also if the agent then stops, and fires for a later gap
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x12 }
      - series: 'logagent_host_unknown_loss_records_total{job="logagent",instance="a"}'
        values: 0 0 7x5 9x5
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="a",fate="possibly-lost"}'
        values: Inf Inf 5+60x2 Inf stale _ 5+60x5
      - series: 'logagent_host_unknown_loss_records_total{job="logagent",instance="late-mount"}'
        values: 0 0 7x11
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="late-mount",fate="possibly-lost"}'
        values: _ _ 5 Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="LogagentPossibleLoss",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentPossibleLoss",instance="a"}', value: 1 }

  - name: LogagentSkippedLinesLost ends when the gap is closed, also if the agent then stops, and fires for a later gap
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x12 }
      - series: 'logagent_host_skipped_lines_lost_total{job="logagent",instance="a"}'
        values: 0 0 7x5 9x5
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="a",fate="lost"}'
        values: Inf Inf 5+60x2 Inf stale _ 5+60x5
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="LogagentSkippedLinesLost",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentSkippedLinesLost",instance="a"}', value: 1 }

  - name: LogagentDeadLetters ends when the gap is closed, also if the agent then stops, and fires for a later gap
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x12 }
      - series: 'logagent_host_dead_letters_total{job="logagent",instance="a"}'
        values: 0 0 7x5 9x5
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="a",fate="rejected"}'
        values: Inf Inf 5+60x2 Inf stale _ 5+60x5
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="LogagentDeadLetters",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentDeadLetters",instance="a"}', value: 1 }

  - name: a deselected backlog fires until it is acknowledged
    interval: 1m
    input_series:
      - series: 'logagent_host_open_gap_age_seconds{job="logagent",instance="a",fate="deselected"}'
        values: Inf 5+60x3 Inf
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="LogagentBacklogDeselected",instance="a"}', value: 1 }
      - expr: *firing
        eval_time: 5m
        exp_samples: []

  - name: a loss or dead letter before the first scrape fires, even if the previous process had the same count
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x30 }
      - { series: 'process_start_time_seconds{job="logagent",instance="a"}', values: -86400x9 590x20 }
      - { series: 'logagent_host_bytes_lost_total{job="logagent",instance="a"}', values: 70x30 }
      - { series: 'process_start_time_seconds{job="logagent",instance="new"}', values: _x10 590x20 }
      - { series: 'logagent_host_dead_letters_total{job="logagent",instance="new"}', values: _x10 1x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentLostBytes",instance="a"}', value: 1 }
          - { labels: '{alertname="LogagentDeadLetters",instance="new"}', value: 1 }
      - { expr: *firing, eval_time: 26m, exp_samples: [] }

  - name: lost skipped lines fire, also before the first scrape, and lines that are only skipped do not
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x30 }
      - { series: 'logagent_lines_skipped_total{job="logagent",instance="a"}', values: 0+100x30 }
      - { series: 'logagent_host_skipped_lines_lost_total{job="logagent",instance="a"}', values: 0x9 70x20 }
      - { series: 'process_start_time_seconds{job="logagent",instance="new"}', values: _x10 570x20 }
      - { series: 'logagent_host_skipped_lines_lost_total{job="logagent",instance="new"}', values: _x10 5x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentSkippedLinesLost",instance="a"}', value: 1 }
          - { labels: '{alertname="LogagentSkippedLinesLost",instance="new"}', value: 1 }
      - { expr: *firing, eval_time: 26m, exp_samples: [] }

  - name: a loss record of unknown size fires, and hourly copytruncate rotations do not
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x200 }
      - { series: 'process_start_time_seconds{job="logagent",instance="a"}', values: 0x200 }
      - {
          series: 'logagent_host_unknown_loss_records_total{job="logagent",instance="a"}',
          values: 0x149 1x50,
        }
      - {
          series: 'logagent_losses_of_unknown_extent_total{job="logagent",instance="a",entry="/a",topic="t"}',
          values: 1x59 2x59 3x29 4x50,
        }
      - { series: 'process_start_time_seconds{job="logagent",instance="old"}', values: -86400x200 }
      - {
          series: 'logagent_losses_of_unknown_extent_total{job="logagent",instance="old",entry="/a",topic="t"}',
          values: 24x59 25x59 26x80,
        }
    promql_expr_test:
      - { expr: "count_over_time(ALERTS[150m])", eval_time: 149m, exp_samples: [] }
      - expr: *firing
        eval_time: 150m
        exp_samples:
          - { labels: '{alertname="LogagentPossibleLoss",instance="a"}', value: 1 }
      - { expr: *firing, eval_time: 166m, exp_samples: [] }

  - name: a loss of unknown size at the first scrape after a restart fires
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="same"}', values: 1x30 }
      # The previous run had the same count, so the counter neither rises nor resets.
      - { series: 'process_start_time_seconds{job="logagent",instance="same"}', values: -86400x9 590x20 }
      - { series: 'logagent_host_unknown_loss_records_total{job="logagent",instance="same"}', values: 2x30 }
      # A new pod has a new address, and therefore new series.
      - { series: 'process_start_time_seconds{job="logagent",instance="new"}', values: _x10 590x20 }
      - {
          series: 'logagent_host_unknown_loss_records_total{job="logagent",instance="new"}',
          values: _x10 1x20,
        }
      - { series: 'process_start_time_seconds{job="logagent",instance="old"}', values: _x10 590x20 }
      - {
          series: 'logagent_losses_of_unknown_extent_total{job="logagent",instance="old",entry="/a",topic="t"}',
          values: _x10 1x20,
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="LogagentPossibleLoss",instance="same"}', value: 1 }
          - { labels: '{alertname="LogagentPossibleLoss",instance="new"}', value: 1 }
          - { labels: '{alertname="LogagentPossibleLoss",instance="old"}', value: 1 }
      - { expr: *firing, eval_time: 26m, exp_samples: [] }

  - name: a full disk buffer fires with the bytes of all entries, and a buffer with room does not
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="full"}', values: 1x30 }
      - {
          series: 'logagent_unbuffered_deleted_bytes{job="logagent",instance="full",entry="/a"}',
          values: 0x9 1048576x9 0x10,
        }
      - {
          series: 'logagent_unbuffered_deleted_bytes{job="logagent",instance="full",entry="/b"}',
          values: 0x9 2097152x9 0x10,
        }
      - {
          series: 'logagent_disk_buffer_bytes{job="logagent",instance="room",entry="/a"}',
          values: 5000000x30,
        }
      - {
          series: 'logagent_unbuffered_deleted_bytes{job="logagent",instance="room",entry="/a"}',
          values: 0x30,
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - { expr: *firing, eval_time: 20m, exp_samples: [] }
    alert_rule_test:
      - alertname: LogagentDeletedFilesAtRisk
        eval_time: 15m
        exp_alerts:
          - exp_labels: { job: logagent, instance: full, severity: critical }
            exp_annotations:
              summary: Stopping the agent on full would lose 3MiB of logs.
              description: >-
                Unshipped lines of deleted files do not fit into the disk buffer. Don't restart the agent or its host
                until it has caught up. Run "logctl agents" with the agent ID to see why it cannot deliver.
              runbook: docs/guides/kafka-outage.md#what-to-watch

  - name: one offline agent in ten is a warning, and two are critical
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="0"}', values: 0x30 }
      - { series: 'up{job="logagent",instance="1"}', values: 1x19 0x10 }
      - { series: 'up{job="logagent",instance="2"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="3"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="4"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="5"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="6"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="7"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="8"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="9"}', values: 1x30 }
      - { series: 'up{job="logagent",instance="9",pod="failing-standby"}', values: 0x30 }
    promql_expr_test:
      - expr: *firing
        eval_time: 29m
        exp_samples: [{ labels: '{alertname="LogagentDown",instance="0"}', value: 1 }]
    alert_rule_test:
      - alertname: LogagentFleetDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: { job: logagent, severity: critical }
            exp_annotations:
              summary: "20% of the agents in job logagent cannot be scraped."
              description: >-
                Run "logctl agents". If they are online, the problem is between Prometheus and the agents. Otherwise,
                check the log of one agent, and roll back the last change.
              runbook: docs/guides/troubleshooting.md#the-agent-does-not-start

  - name: one agent in ten that cannot deliver is a warning, and two are critical, including agent 0.1.0
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="0"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="1"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="2"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="3"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="4"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="5"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="6"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="7"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="8"}', values: 1x35 }
      - { series: 'up{job="logagent",instance="9"}', values: 1x35 }
      - { series: 'logagent_host_oldest_unacked_age_seconds{job="logagent",instance="0"}', values: 0+60x35 }
      - series: 'logagent_oldest_unacked_age_seconds{job="logagent",instance="1",entry="/a",topic="t"}'
        values: 0x19 0+60x15
      # A broker has restarted.
      - {
          series: 'logagent_host_oldest_unacked_age_seconds{job="logagent",instance="2"}',
          values: 0+60x8 0x26,
        }
    promql_expr_test:
      - { expr: *firing, eval_time: 15m, exp_samples: [] }
      - expr: *firing
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="LogagentNotDelivering",instance="0"}', value: 1 }]
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - { labels: '{alertname="LogagentNotDelivering",instance="0"}', value: 1 }
          - { labels: '{alertname="LogagentFleetNotDelivering"}', value: 1 }

  - name: a growing backlog fires, and a shrinking or bursty one does not
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="grows"}', values: 1x60 }
      - { series: 'logagent_host_bytes_behind{job="logagent",instance="grows"}', values: 0+50000000x60 }
      - {
          series: 'logagent_host_bytes_behind{job="logagent",instance="shrinks"}',
          values: 9000000000-50000000x60,
        }
      - series: 'logagent_host_bytes_behind{job="logagent",instance="bursts"}'
        values: 0+2e8x8 0+3e8x8 0+4e8x8 0+5e8x8 0+6e8x8 0+7e8x8 0+8e8x8
    promql_expr_test:
      - expr: *firing
        eval_time: 60m
        exp_samples: [{ labels: '{alertname="LogagentFallingBehind",instance="grows"}', value: 1 }]

  - name: continuing sink errors fire, and a counter that only appears does not
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x30 }
      - {
          series: 'logagent_sink_errors_total{job="logagent",instance="a",topic="t",code="EPIPE"}',
          values: _x5 4x25,
        }
      # The agent restarts in the middle.
      - {
          series: 'logagent_sink_errors_total{job="logagent",instance="a",topic="t",code="EIO"}',
          values: _x5 4+4x9 4+4x15,
        }
    promql_expr_test:
      - expr: 'count by (alertname, code) (ALERTS{alertstate="firing"})'
        eval_time: 22m
        exp_samples: [{ labels: '{alertname="LogagentSinkErrors",code="EIO"}', value: 1 }]

  - name: a rejected and rolled-back rollout fires nothing, although the revision decreases
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x30 }
      - { series: 'logagent_config_revision_applied{job="logagent",instance="a"}', values: 7x4 12x2 7x22 }
      - { series: 'logagent_config_staged_lists{job="logagent",instance="a"}', values: 0x4 1x2 0x22 }
      - { series: 'logagent_config_revision_failed{job="logagent",instance="b"}', values: 0x4 12x2 0x22 }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: [] }

  - name: persistent problems fire, and a cause shared by many agents fires once
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x360 }
      - { series: 'process_start_time_seconds{job="logagent",instance="a"}', values: 0+60x360 }
      - { series: 'logagent_reading_share{job="logagent",instance="a"}', values: 0x360 }
      - { series: 'logagent_tasks_with_problems{job="logagent",instance="a"}', values: 2x360 }
      - { series: 'logagent_config_revision_failed{job="logagent",instance="a"}', values: 12x360 }
      - { series: 'logagent_config_revision_failed{job="logagent",instance="b"}', values: 12x360 }
      - { series: 'logagent_store_unreachable_seconds{job="logagent",instance="a"}', values: 0+60x360 }
      - { series: 'logagent_store_unreachable_seconds{job="logagent",instance="b"}', values: 0+60x360 }
      - { series: 'logagent_flag{job="logagent",instance="a",flag="checkpoints-not-written"}', values: 1x360 }
      - { series: 'logagent_config_conflicts{job="logagent",instance="a"}', values: 1x360 }
      - { series: 'logagent_config_staged_lists{job="logagent",instance="a"}', values: 1x360 }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [] }
      - expr: *firing
        eval_time: 6h
        exp_samples:
          - { labels: '{alertname="LogagentRestarting",instance="a"}', value: 1 }
          - { labels: '{alertname="LogagentNotReading",instance="a"}', value: 1 }
          - { labels: '{alertname="LogagentTaskProblems",instance="a"}', value: 1 }
          - { labels: '{alertname="LogagentConfigRefused"}', value: 1 }
          - { labels: '{alertname="LogagentStoreUnreachable"}', value: 1 }
          - { labels: '{alertname="LogagentFlagged"}', value: 1 }
          - { labels: '{alertname="LogagentGroupsDisagree"}', value: 1 }
          - { labels: '{alertname="LogagentRolloutUnfinished"}', value: 1 }

  - name: an abandoned rollout fires once for all members, and a hand-over does not fire
    interval: 1m
    input_series:
      - { series: 'logstore_abandoned_rollouts{job="logstore",instance="a"}', values: 0 1 0 0 1x10 }
      - { series: 'logstore_abandoned_rollouts{job="logstore",instance="b"}', values: 0 1 0 0 1x10 }
    promql_expr_test:
      - expr: count(ALERTS{alertname="LogagentRolloutAbandoned",alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count(ALERTS{alertname="LogagentRolloutAbandoned",alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: "{}", value: 1 }]

  - name: a problem fires once with its code, and a note does not fire
    interval: 1m
    input_series:
      - { series: 'logagent_tasks_with_problems{job="logagent",instance="a"}', values: 2x40 }
      - {
          series: 'logagent_task_problems{job="logagent",instance="a",code="topic-not-found",severity="error"}',
          values: 2x40,
        }
      - {
          series: 'logagent_task_problems{job="logagent",instance="a",code="more-problems",severity="note"}',
          values: 1x40,
        }
    promql_expr_test:
      - expr: count by (code) (ALERTS{alertname="LogagentTaskProblems",alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - { labels: '{code="topic-not-found"}', value: 1 }

  - name: a topic fires if it is 15 minutes late or stays unknown, and not for a restart
    interval: 1m
    input_series:
      - { series: 'up{job="logagent",instance="a"}', values: 1x40 }
      - { series: 'logagent_complete_through_timestamp_seconds{topic="current"}', values: _ 10+60x39 }
      - {
          series: 'logagent_complete_through_timestamp_seconds{topic="stuck"}',
          values: _ 60+60x9 600x20 1900+60x8,
        }
      - {
          series: 'logagent_complete_through_timestamp_seconds{topic="restarted"}',
          values: _ 10+60x22 0x2 1600+60x13,
        }
      - {
          series: 'logagent_complete_through_timestamp_seconds{topic="unknown"}',
          values: _x11 0x20 1900+60x8,
        }
    promql_expr_test:
      - expr: &late count by (topic) (ALERTS{alertname="LogagentTopicLate",alertstate="firing"})
        eval_time: 25m
        exp_samples: []
      - expr: *late
        eval_time: 26m
        exp_samples:
          - { labels: '{topic="stuck"}', value: 1 }
          - { labels: '{topic="unknown"}', value: 1 }
      - { expr: *late, eval_time: 32m, exp_samples: [] }

  - name: a job name without "logagent" fires LogagentNotScraped
    interval: 1m
    input_series:
      - { series: 'up{job="shipper",instance="a"}', values: 1x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="LogagentNotScraped"}', value: 1 }]

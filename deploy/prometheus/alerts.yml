# Alert rules for a fleet of agents. To test them, run: promtool test rules *.test.yml
#
# critical: data was lost or would be by a restart, or over 10% of the fleet is not shipping. Page someone.
# warning:  lines are delayed, or config changes are not applied. Handle it during working hours.
# info:     nothing is at risk.
#
# "runbook" is a path in the logagent package. Agent 0.1.0 has no logagent_host_* metrics, so the rules for loss and
# delivery also read the per-task metrics.
#
# A counter keeps a loss that was withdrawn, repaired or acknowledged. So the rules for loss end with "unless": the agent has
# no recent open gap, or the gap is so new that a late mount may still withdraw it. Agents before 0.6.0 lack that gauge.
groups:
  - name: logagent-critical
    rules:
      - alert: LogagentLostBytes
        # A loss detected at startup is counted before the first scrape, so increase() would miss it.
        expr: |
          group by (job, instance) (
            increase(logagent_host_bytes_lost_total[15m]) > 0
            or increase(logagent_bytes_lost_total[15m]) > 0
            or (
              (logagent_host_bytes_lost_total > 0 or logagent_bytes_lost_total > 0)
              and on (job, instance) time() - process_start_time_seconds{job=~".*logagent.*"} < 900
            )
          )
          unless min by (job, instance) (last_over_time(logagent_host_open_gap_age_seconds{fate=~"lost|deselected"}[15m])) > 900
          unless on (job, instance) (
            logagent_host_open_gap_age_seconds
            unless on (job, instance) min_over_time(logagent_host_open_gap_age_seconds{fate=~"lost|deselected"}[15m] offset 1m) <= 900
          )
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has lost log data."
          description: >-
            Data was deleted or truncated before the agent could ship it. Run "logagent audit" on the host to see the
            files, byte ranges and reasons. If rotation outpaced the agent, keep more rotated files.
          runbook: docs/guides/delivery.md#lost-with-a-loss-record

      - alert: LogagentSkippedLinesLost
        expr: |
          group by (job, instance) (
            increase(logagent_host_skipped_lines_lost_total[15m]) > 0
            or (
              logagent_host_skipped_lines_lost_total > 0
              and on (job, instance) time() - process_start_time_seconds{job=~".*logagent.*"} < 900
            )
          )
          unless min by (job, instance) (last_over_time(logagent_host_open_gap_age_seconds{fate="lost"}[15m])) > 900
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has lost lines that a rate limit skipped."
          description: >-
            Their file was deleted or truncated before a replay sent them. Run "logctl agents" with the agent ID to see
            the log, and "logctl replay --withheld" to send what is left. Then raise the limit, or keep more rotated files.
          runbook: docs/guides/volume.md#how-long-you-have

      - alert: LogagentDeletedFilesAtRisk
        expr: sum by (job, instance) (logagent_unbuffered_deleted_bytes) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Stopping the agent on {{ $labels.instance }} would lose {{ $value | humanize1024 }}B of logs."
          description: >-
            Unshipped lines of deleted files do not fit into the disk buffer. Don't restart the agent or its host until
            it has caught up. Run "logctl agents" with the agent ID to see why it cannot deliver.
          runbook: docs/guides/kafka-outage.md#what-to-watch

      - alert: LogagentFleetNotDelivering
        expr: |
          count by (job) (
            group by (job, instance) (logagent_host_oldest_unacked_age_seconds > 300 or logagent_oldest_unacked_age_seconds > 300)
          )
          / count by (job) (up{job=~".*logagent.*"}) > 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the agents in job {{ $labels.job }} cannot deliver."
          description: >-
            The destination has not acknowledged their lines for ten minutes. The lines are safe until the disk buffers
            are full. Run "logctl agents" for the reason, and check the brokers and topics.
          runbook: docs/guides/troubleshooting.md#delivery-is-blocked

      - alert: LogagentFleetDown
        # A node with a standby has two targets.
        expr: |
          count by (job) (max by (job, instance) (up{job=~".*logagent.*"}) == 0)
          / count by (job) (max by (job, instance) (up{job=~".*logagent.*"})) > 0.1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the agents in job {{ $labels.job }} cannot be scraped."
          description: >-
            Run "logctl agents". If they are online, the problem is between Prometheus and the agents. Otherwise, check
            the log of one agent, and roll back the last change.
          runbook: docs/guides/troubleshooting.md#the-agent-does-not-start

  - name: logagent-warning
    rules:
      - alert: LogagentPossibleLoss
        # Agents before 0.3.0 have only a counter that includes copytruncate rotations. For them, the alert fires only after
        # startup, when an agent detects files that were deleted while it was offline.
        expr: |
          group by (job, instance) (
            increase(logagent_host_unknown_loss_records_total[15m]) > 0
            or (
              (
                logagent_host_unknown_loss_records_total > 0
                or (
                  logagent_losses_of_unknown_extent_total > 0
                  unless on (job, instance) logagent_host_unknown_loss_records_total
                )
              )
              and on (job, instance) time() - process_start_time_seconds{job=~".*logagent.*"} < 900
            )
          )
          unless min by (job, instance) (last_over_time(logagent_host_open_gap_age_seconds{fate!="rejected"}[15m])) > 900
          unless on (job, instance) (
            logagent_host_open_gap_age_seconds
            unless on (job, instance) min_over_time(logagent_host_open_gap_age_seconds{fate!="rejected"}[15m] offset 2m) <= 900
          )
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} may have lost log data."
          description: >-
            A file was deleted or replaced before the agent read to its end, for example while the agent was offline.
            The amount lost is unknown, and may be zero. Run "logagent audit" on the host to see the files and reasons.
          runbook: docs/guides/delivery.md#lost-with-a-loss-record

      - alert: LogagentBacklogDeselected
        expr: min by (job, instance) (logagent_host_open_gap_age_seconds{fate="deselected"}) <= 900
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A config change has left lines on {{ $labels.instance }} unshipped."
          description: >-
            An entry was removed or edited while its files had a backlog. Run "logctl agents" with the agent ID to see the
            files. Restore the entry, or accept the loss with "logctl watermark --acknowledge".
          runbook: docs/guides/verify.md#acknowledge-a-loss

      - alert: LogagentNotScraped
        expr: absent(up{job=~".*logagent.*"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus has no logagent targets."
          description: >-
            The other logagent alerts are unreliable until this is fixed. Check service discovery, and that the job name
            contains "logagent".
          runbook: docs/guides/monitoring.md#scrape-the-metrics

      - alert: LogagentDown
        expr: up{job=~".*logagent.*"} == 0 unless on (job, instance) up{job=~".*logagent.*"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          description: >-
            Run "systemctl status logagent" on the host, and start the agent if it has stopped. It resumes from its
            checkpoints, unless rotation has deleted the files.
          runbook: docs/guides/troubleshooting.md#the-agent-does-not-start

      - alert: LogagentRestarting
        expr: changes(process_start_time_seconds{job=~".*logagent.*"}[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times in 30 minutes."
          description: >-
            Each crash can duplicate the lines sent since the last checkpoint. Run "journalctl -u logagent" on the host.
            If the OOM killer stops the agent, set memory.max below the memory limit of its unit.
          runbook: docs/guides/troubleshooting.md#memory

      - alert: LogagentNotDelivering
        expr: |
          max by (job, instance) (logagent_host_oldest_unacked_age_seconds > 300 or logagent_oldest_unacked_age_seconds > 300)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had unacknowledged lines for {{ $value | humanizeDuration }}."
          description: >-
            The lines are safe until the disk buffer is full. Run "logctl agents" with the agent ID to see the
            topic and the reason.
          runbook: docs/guides/troubleshooting.md#delivery-is-blocked

      - alert: LogagentTopicLate
        # The gauge is 0 while the time is unknown, as after a start. That counts only once it has lasted 15 minutes.
        expr: |
          time() - (logagent_complete_through_timestamp_seconds > 0) > 900
          or (
            logagent_complete_through_timestamp_seconds == 0
            and logagent_complete_through_timestamp_seconds offset 15m
            and time() - max_over_time(logagent_complete_through_timestamp_seconds[15m]) > 900
          )
        labels: { severity: warning }
        annotations:
          summary: "Topic {{ $labels.topic }} is more than 15 minutes late on {{ $labels.instance }}."
          description: >-
            Lines that were written over 15 minutes ago may not have arrived. Run "logctl agents" with the agent ID to
            see what holds them back, and check the host's clock.
          runbook: docs/guides/verify.md#is-this-hour-complete

      - alert: LogagentFallingBehind
        # Compare minimums, because the backlog of a bursty log fluctuates.
        expr: |
          min_over_time(logagent_host_bytes_behind[10m]) > 100e6
          and min_over_time(logagent_host_bytes_behind[10m]) > min_over_time(logagent_host_bytes_behind[10m] offset 10m)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a growing backlog of {{ $value | humanize1024 }}B."
          description: >-
            Logs are written faster than the agent ships them. Find the entry on the agent dashboard. Then check its
            rate limit, the agent's CPU and memory, and the brokers.
          runbook: docs/guides/troubleshooting.md#lines-do-not-arrive

      - alert: LogagentNotReading
        expr: logagent_reading_share == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has stopped reading because it is over its memory limit."
          description: >-
            The lines are safe until rotation deletes their files. Raise memory.max, or collect fewer files on this
            host.
          runbook: docs/guides/troubleshooting.md#memory

      - alert: LogagentDeadLetters
        expr: |
          group by (job, instance) (
            increase(logagent_host_dead_letters_total[15m]) > 0
            or increase(logagent_dead_letters_total[15m]) > 0
            or (
              (logagent_host_dead_letters_total > 0 or logagent_dead_letters_total > 0)
              and on (job, instance) time() - process_start_time_seconds{job=~".*logagent.*"} < 900
            )
          )
          unless min by (job, instance) (last_over_time(logagent_host_open_gap_age_seconds{fate="rejected"}[15m])) > 900
        labels: { severity: warning }
        annotations:
          summary: "The destination permanently rejected lines from {{ $labels.instance }}."
          description: >-
            The lines are saved in dead-letters/ in the agent's data directory. Raise the topic's max.message.bytes, or
            lower the entry's maxLineBytes.
          runbook: docs/guides/troubleshooting.md#lines-are-rejected

      - alert: LogagentTaskProblems
        # The second line is for agents that predate problem codes.
        expr: >-
          logagent_task_problems{severity!="note"} > 0
          or (logagent_tasks_with_problems > 0 unless on (job, instance) logagent_task_problems)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} reports {{ or $labels.code "problems" }} in {{ $value }} of its tasks.'
          description: >-
            Run "logctl agents" with the agent ID to see each problem and its fix. Some problems, such as an unreadable
            file, do not show up as a backlog.
          runbook: docs/reference/problems.md

      # The following rules count agents, because one cause usually affects many of them.
      - alert: LogagentSinkErrors
        expr: count by (job, topic, code) (rate(logagent_sink_errors_total[5m]) > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Delivery to {{ $labels.topic }} keeps failing with {{ $labels.code }} on {{ $value }} agent(s)."
          description: >-
            The agents keep retrying, and these errors do not discard lines. Look up the error code in the runbook, and
            check the brokers.
          runbook: docs/guides/troubleshooting.md#delivery-is-blocked

      - alert: LogagentConfigRefused
        # Don't use the applied revision: it decreases after a rollback, or when a collect config is deleted.
        expr: count by (job) (logagent_config_revision_failed > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} agent(s) in job {{ $labels.job }} rejected their collect config."
          description: >-
            They keep running their last good config, and apply no other change until this one is fixed. Run "logctl
            agents" to see the entry and field. Then fix the config, or roll back the change.
          runbook: docs/guides/troubleshooting.md#a-config-is-rejected

      - alert: LogagentStoreUnreachable
        expr: count by (job) (logagent_store_unreachable_seconds > 300)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} agent(s) in job {{ $labels.job }} cannot reach the store."
          description: >-
            They keep shipping with their last good config, but receive no changes. Run "logctl endpoint health". If the
            store is healthy, check /readyz on an affected agent for the reason.
          runbook: docs/guides/store.md#check-the-cluster

      - alert: LogagentFlagged
        expr: |
          count by (job, flag) (
            logagent_flag{flag=~"identity-.*|.*-not-written|store-older-than-config|config-went-back|groups-not-readable|store-login-failed|memory-above-limit"}
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} agent(s) in job {{ $labels.job }} report {{ $labels.flag }}."
          description: >-
            Run "logctl agents" to see the affected agents and the fix.
          runbook: docs/reference/problems.md#the-agent-as-a-whole-flags

  # This rule reads a day of samples for each entry, so it runs less often.
  - name: logagent-silence
    interval: 4m
    rules:
      - alert: LogagentSourceSilent
        # The entry had input in every half hour of a whole day, so a log that pauses each night does not count.
        # Acknowledged bytes include filtered lines. An entry that waits for its sink has other alerts.
        expr: |
          increase(logagent_bytes_acked_total[1h]) == 0
          and logagent_oldest_unacked_age_seconds == 0
          and logagent_bytes_acked_total offset 30h
          and min_over_time(
            (logagent_bytes_acked_total != bool logagent_bytes_acked_total offset 30m)[1d:30m] offset 6h
          ) == 1
        for: 4m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.entry }} on {{ $labels.instance }} has had no new lines for an hour."
          description: >-
            It used to have lines around the clock. Check that its program runs, and still writes to the same place.
            This alert ends after about seven hours, even if the source stays silent.
          runbook: docs/guides/troubleshooting.md#lines-do-not-arrive

  - name: logagent-info
    rules:
      - alert: LogagentGroupsDisagree
        expr: count by (job) (logagent_config_conflicts > 0)
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} agent(s) in job {{ $labels.job }} have groups with conflicting entries for a path."
          description: >-
            The entry of the first group applies. Run "logctl agents" to see the path and both groups. Then make the
            entries identical, or remove one.
          runbook: docs/guides/monitoring.md#check-agents

      - alert: LogagentRolloutAbandoned
        expr: max by (job) (logstore_abandoned_rollouts) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A rollout in the store of job {{ $labels.job }} is abandoned, so nothing checks its gates."
          description: >-
            The process that drove it has exited. Run "logctl rollout resume" or "logctl rollout undo". To have this done
            automatically, keep "logctl rollout controller" or the console running.
          runbook: docs/guides/rollouts.md

      - alert: LogagentRolloutUnfinished
        expr: count by (job) (logagent_config_staged_lists > 0)
        for: 6h
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} agent(s) in job {{ $labels.job }} have been in an unfinished rollout for six hours."
          description: >-
            The rollout may be paused, or the process that drives it may have exited. Run "logctl rollout status", and
            then "logctl rollout resume" or "logctl rollout undo".
          runbook: docs/guides/rollouts.md

# Alerts on a fleet of agents. alerts.test.yml tests them: promtool test rules alerts.test.yml
#
# critical: lines are gone, or a tenth of the fleet ships nothing. Wake somebody up.
# warning:  lines wait in their files, or a change does not arrive. It can wait for the working day.
# info:     nothing is at risk.
#
# "runbook" is a path in the logagent package. An agent older than the metrics logagent_host_* has only those of its tasks,
# so the rules on losses and on lines that wait read both.
groups:
  - name: logagent-critical
    rules:
      - alert: LogagentLostBytes
        # A loss that the agent finds at its start is there before the first scrape, so no counter is seen to rise.
        expr: |
          group by (job, instance) (
            increase(logagent_host_bytes_lost_total[15m]) > 0
            or increase(logagent_bytes_lost_total[15m]) > 0
            or (
              (logagent_host_bytes_lost_total > 0 or logagent_bytes_lost_total > 0)
              and on (job, instance) time() - process_start_time_seconds{job=~".*logagent.*"} < 900
            )
          )
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has lost lines."
          description: >-
            Bytes of a log were gone before the agent could ship them. Run "logagent audit" on the server: it names each
            file, the bytes and the reason. If rotation was faster than the agent, keep more rotated files.
          runbook: docs/concepts/delivery.md#lost-with-a-loss-record

      - alert: LogagentFleetNotDelivering
        expr: |
          count by (job) (
            group by (job, instance) (logagent_host_oldest_unacked_age_seconds > 300 or logagent_oldest_unacked_age_seconds > 300)
          )
          / count by (job) (up{job=~".*logagent.*"}) > 0.1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the agents of {{ $labels.job }} cannot deliver."
          description: >-
            The destination has not acknowledged their lines for ten minutes. The lines wait in their files until rotation
            removes them. Run "logctl agents" for the reason, and check the brokers and the topics.
          runbook: docs/troubleshooting/kafka.md#the-agent-waits-for-you

      - alert: LogagentFleetDown
        expr: count by (job) (up{job=~".*logagent.*"} == 0) / count by (job) (up{job=~".*logagent.*"}) > 0.1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the agents of {{ $labels.job }} do not answer."
          description: >-
            Run "logctl agents". If it shows them alive, Prometheus cannot reach them, and their lines are shipped.
            Otherwise read the log of one of them, and roll back the last change.
          runbook: docs/troubleshooting/does-not-start.md#the-agent

  - name: logagent-warning
    rules:
      - alert: LogagentPossibleLoss
        # Older agents have only a counter that also counts each copytruncate rotation. For them the alert fires only after
        # a start, which is when an agent finds the files that were deleted while it was down.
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
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} may have lost lines."
          description: >-
            A log was deleted or replaced before the agent saw its end, for example while the agent was down. Anything
            from nothing to whole files is lost. Run "logagent audit" on the server: it names each file and the reason.
          runbook: docs/concepts/delivery.md#lost-with-a-loss-record

      - alert: LogagentNotScraped
        expr: absent(up{job=~".*logagent.*"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Prometheus knows of no agent.
          description: >-
            No other alert on the agents can be trusted. Check the discovery of targets, and that the name of the job
            has "logagent" in it.
          runbook: docs/reference/metrics.md#what-to-alert-on

      - alert: LogagentDown
        expr: up{job=~".*logagent.*"} == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: >-
            Run "systemctl status logagent" on the server, and start the agent. It goes on where it stopped, as long as
            rotation has kept the files.
          runbook: docs/troubleshooting/does-not-start.md#the-agent

      - alert: LogagentRestarting
        expr: changes(process_start_time_seconds{job=~".*logagent.*"}[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in half an hour."
          description: >-
            Each crash repeats the lines since the last checkpoint. Run "journalctl -u logagent" on the server. If the
            kernel kills the agent, set memory.max below the limit of its unit.
          runbook: docs/troubleshooting/disk-and-memory.md#memory

      - alert: LogagentNotDelivering
        expr: |
          max by (job, instance) (logagent_host_oldest_unacked_age_seconds > 300 or logagent_oldest_unacked_age_seconds > 300)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had lines unacknowledged for {{ $value | humanizeDuration }}."
          description: >-
            The lines wait in their files until rotation removes them. Run "logctl agents" with the agent's identity:
            it names the topic and the reason.
          runbook: docs/troubleshooting/kafka.md#the-agent-waits-for-you

      - alert: LogagentFallingBehind
        # Minima, because the backlog of a log that is written in bursts goes up and down.
        expr: |
          min_over_time(logagent_host_bytes_behind[10m]) > 100e6
          and min_over_time(logagent_host_bytes_behind[10m]) > min_over_time(logagent_host_bytes_behind[10m] offset 10m)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanize1024 }}B behind, and does not catch up."
          description: >-
            Its logs grow faster than it ships them. Find the entry on the agent's dashboard. Then check the entry's
            rate limit, the agent's processor and memory, and the brokers.
          runbook: docs/troubleshooting/lines-do-not-arrive.md

      - alert: LogagentNotReading
        expr: logagent_reading_share == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reads nothing, because it is above its limit of memory."
          description: The lines wait in their files. Raise memory.max, or give the agent fewer files.
          runbook: docs/troubleshooting/disk-and-memory.md#memory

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
        labels: { severity: warning }
        annotations:
          summary: "The destination permanently rejects lines of {{ $labels.instance }}."
          description: >-
            They are in dead-letters/ of the agent's data folder. Raise max.message.bytes of the topic, or lower
            maxLineBytes of the entry.
          runbook: docs/troubleshooting/kafka.md#a-line-is-set-aside

      - alert: LogagentTaskProblems
        # The second line is for agents that predate problem codes.
        expr: >-
          logagent_task_problems{severity!="note"} > 0
          or (logagent_tasks_with_problems > 0 unless on (job, instance) logagent_task_problems)
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has {{ or $labels.code "problems" }} in {{ $value }} of its tasks.'
          description: >-
            A file that the agent may not read is one such problem, and shows in no backlog. Run "logctl agents" with the
            agent's identity: it says what to do about each.
          runbook: docs/reference/problems.md

      # The next rules count agents, because one cause mostly hits many of them.
      - alert: LogagentSinkErrors
        expr: count by (job, topic, code) (rate(logagent_sink_errors_total[5m]) > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Deliveries to {{ $labels.topic }} keep failing with {{ $labels.code }}. Agents: {{ $value }}."
          description: The agents try again, and nothing is lost so far. Look the code up in the runbook, and check the brokers.
          runbook: docs/troubleshooting/kafka.md

      - alert: LogagentConfigRefused
        # The applied revision says nothing here: it goes down when a rollout is rolled back, or a list is deleted.
        expr: count by (job) (logagent_config_revision_failed > 0)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Agents of {{ $labels.job }} refuse their config: {{ $value }}."
          description: >-
            They run their last good config, and take no other change until this one is fixed. Run "logctl agents" for the
            entry and the field. Then correct the list, or take the change back.
          runbook: docs/troubleshooting/config.md

      - alert: LogagentStoreUnreachable
        expr: count by (job) (logagent_store_unreachable_seconds > 300)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Agents of {{ $labels.job }} do not reach the store: {{ $value }}."
          description: >-
            They ship by their last good config, and no change arrives. Run "logctl endpoint health". If the store is well,
            ask /readyz of one agent for the reason.
          runbook: docs/troubleshooting/store.md#how-is-it

      - alert: LogagentFlagged
        expr: |
          count by (job, flag) (
            logagent_flag{flag=~"identity-.*|.*-not-written|store-older-than-config|groups-not-readable|memory-above-limit"}
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Agents of {{ $labels.job }} have the flag {{ $labels.flag }}: {{ $value }}."
          description: Run "logctl agents". It names the agents, and says what to do about the flag.
          runbook: docs/reference/problems.md#the-agent-as-a-whole-flags

  - name: logagent-info
    rules:
      - alert: LogagentGroupsDisagree
        expr: count by (job) (logagent_config_conflicts > 0)
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Agents of {{ $labels.job }} have groups that disagree on a path: {{ $value }}."
          description: >-
            The first group counts. Run "logctl agents" for the path and both groups. Then make the entries the same, or
            remove one.
          runbook: docs/guides/check-agents.md

      - alert: LogagentRolloutUnfinished
        expr: count by (job) (logagent_config_staged_lists > 0)
        for: 6h
        labels: { severity: info }
        annotations:
          summary: "Agents of {{ $labels.job }} have run the lists of a rollout for six hours: {{ $value }}."
          description: >-
            Perhaps it is paused, or its terminal has died. Run "logctl rollout status", and then "logctl rollout resume"
            or "logctl rollout undo".
          runbook: docs/reference/metrics.md#during-a-rollout

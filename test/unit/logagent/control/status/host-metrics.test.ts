import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { digestOfLists } from "../../../../../conf/fleet/host-lists.ts";
import type { AgentView } from "../../../../../logagent/control/status/agent-view.ts";
import { type AppliedConfig, NO_CONFIG } from "../../../../../logagent/control/status/config-state.ts";
import { hostMetricsText } from "../../../../../logagent/control/status/host-metrics.ts";
import { NO_COUNTS } from "../../../../../logagent/inputs/task.ts";
import { waitingTopic } from "../../../../support/fakes/waiting-topic.ts";
import { APPLIED, agentView, taskStatus } from "./task-status.ts";

/** The series whose names match, without `logagent_`. */
function seriesOf(names: RegExp, fields: Partial<AgentView>, ended = NO_COUNTS): readonly string[] {
  const view = agentView({ countsWithoutTask: () => ended, ...fields });
  const lines = hostMetricsText({ view, tasks: view.tasks() }).match(/(?<=^logagent_).*/gm) ?? [];
  return lines.filter((line) => names.test(line));
}

const running = (fields: Partial<AppliedConfig>): Partial<AgentView> => ({
  config: () => ({ ...APPLIED, applied: { revision: 7, entries: 1, origin: "store", ...fields } }),
});

suite("hostMetricsText()", () => {
  test("sums running and finished tasks", () => {
    const counts = {
      bytesAcked: 1000,
      linesAcked: 100,
      bytesLost: 10,
      lossesUnknown: 5,
      copyTruncations: 3,
      linesRejected: 1,
      bytesRead: 1000,
    };
    const tasks = () =>
      [500, 2500].map((oldestUnackedAgeMs) => taskStatus({ ...counts, bytesBehind: 4, oldestUnackedAgeMs }));
    assert.deepEqual(seriesOf(/^host_/, { tasks }, counts), [
      "host_bytes_acked_total 3000",
      "host_lines_acked_total 300",
      "host_bytes_lost_total 30",
      "host_unknown_loss_records_total 6",
      "host_skipped_lines_lost_total 0",
      "host_dead_letters_total 3",
      "host_sink_errors_total 0",
      "host_inotify_overflows_total 0",
      "host_bytes_behind 8",
      "host_oldest_unacked_age_seconds 2.5",
      ...["lost", "rejected", "deselected", "possibly-lost"].map(
        (fate) => `host_open_gap_age_seconds{fate="${fate}"} +Inf`,
      ),
    ]);
  });

  test("exports transaction metrics only if the agent uses transactions", () => {
    assert.deepEqual(seriesOf(/^transactions/, {}), []);
    const transactions = () => ({ committed: 9, aborted: 2, fenced: 1, commitSeconds: 0.5 });
    assert.deepEqual(seriesOf(/^transactions/, { transactions }), [
      "transactions_committed_total 9",
      "transactions_aborted_total 2",
      "transactions_fenced_total 1",
      "transactions_commit_seconds_total 0.5",
    ]);
  });

  test("has one series for a flag that several topics have", () => {
    const tasks = () => [taskStatus({ topic: "a" }), taskStatus({ topic: "b" })];
    assert.deepEqual(
      seriesOf(/^(ready|flag|tasks)/, {
        tasks,
        topic: () => waitingTopic("away"),
      }),
      ["ready 0", 'flag{flag="topic-waiting"} 1', "tasks 2", "tasks_with_problems 2"],
    );
  });

  test("exports the revision of each list, and the number of staged lists", () => {
    const sources = [{ revision: 3 }, { group: "web", revision: 7, staged: true as const }];
    assert.deepEqual(seriesOf(/list/, running({ sources })), [
      'config_list_revision{list="(own)"} 3',
      'config_list_revision{list="web"} 7',
      "config_staged_lists 1",
    ]);
    assert.deepEqual(seriesOf(/list_revision/, running({})), ['config_list_revision{list="(own)"} 7']);
    assert.deepEqual(seriesOf(/list_revision/, running({ digest: digestOfLists([]) })), []);
  });

  test("counts an agent without a config as a member of `all`", () => {
    assert.deepEqual(seriesOf(/^group/, { config: () => NO_CONFIG }), ['group_member{agent_group="all"} 1']);
  });
});

test("the losses of files that belong to no task count for the host", () => {
  const fields = {
    tasks: () => [taskStatus({ bytesLost: 5, lossesUnknown: 1 })],
    countsWithoutTask: () => ({ ...NO_COUNTS, bytesLost: 70, lossesUnknown: 2 }),
  };
  assert.deepEqual(seriesOf(/^host_(?:bytes_lost|unknown_loss_records)_total/, fields), [
    "host_bytes_lost_total 75",
    "host_unknown_loss_records_total 3",
  ]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { entrySchema } from "../../../../conf/collect/entry.ts";
import { SessionTask } from "../../../../logagent/exactly-once/session-task.ts";
import { UNKNOWN_BACKLOG } from "../../../../logagent/inputs/stop-goal.ts";
import { MemorySink } from "../../../support/fakes/memory-sink.ts";
import { taskStatus } from "../control/status/task-status.ts";

test("SessionTask counts the matches of redact rules from 0, and across sessions", async () => {
  const entry = entrySchema.parse({ path: "/a.log", topic: "t", redact: [{ preset: "jwt" }] });
  const status = taskStatus({ redactions: [{ rule: "jwt", matches: 2 }] });
  const task = new SessionTask(entry, {
    start: () => ({ entry, status, catchUp: () => UNKNOWN_BACKLOG, stop: async () => undefined }),
    whyWaiting: () => undefined,
    onStopped: () => undefined,
  });
  const session = { sink: new MemorySink({ autoAck: true }), ended: new AbortController().signal };
  for (const matches of [0, 2, 4]) {
    assert.deepEqual(task.status.redactions, [{ rule: "jwt", matches }]);
    task.join(session);
    assert.deepEqual(task.status.redactions, [{ rule: "jwt", matches: matches + 2 }]);
    await task.leave();
  }
});

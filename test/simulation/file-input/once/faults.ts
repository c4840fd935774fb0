import { Mirror } from "../../../../logagent/exactly-once/mirror.ts";
import { SessionSink } from "../../../../logagent/exactly-once/session-sink.ts";
import { SessionTask } from "../../../../logagent/exactly-once/session-task.ts";
import { AckTracker } from "../../../../logagent/inputs/file/stream/acks.ts";
import { CheckpointStore } from "../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { Tombstones } from "../../../../logagent/state/checkpoints/tombstones.ts";
import type { Fault } from "../faults.ts";

/** Deliberate bugs of exactly-once entries, by name. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  "a position that lags behind its lines": (mock) =>
    mock.method(AckTracker.prototype, "checkpointAt", function (this: AckTracker) {
      return this.checkpoint;
    }),
  "a position that runs ahead of its lines": (mock) => {
    const { checkpointAt } = AckTracker.prototype;
    mock.method(AckTracker.prototype, "checkpointAt", function (this: AckTracker) {
      return checkpointAt.call(this, this.sentTo);
    });
  },
  "a lost data folder that is not filled from the topic": (mock) =>
    mock.method(CheckpointStore.prototype, "adopt", () => undefined),
  "a stale checkpoint that wins over the topic": (mock) => {
    const { get } = CheckpointStore.prototype;
    mock.method(CheckpointStore.prototype, "get", function (this: CheckpointStore, id: string) {
      const record = get.call(this, id);
      // Only a merge runs without a listener. It changes a copy in place of the record.
      return this.onChange === undefined ? structuredClone(record) : record;
    });
  },
  "a change without a line that is not mirrored": (mock) => mock.method(Mirror.prototype, "writes", () => []),
  "an old key that stays in the topic": (mock) => {
    const { put } = Mirror.prototype;
    mock.method(Mirror.prototype, "put", function (this: Mirror, ...args: Parameters<typeof put>) {
      const attempt = put.apply(this, args);
      return { ...attempt, writes: attempt.writes.slice(0, 1) };
    });
  },
  "a task that outlives its session": (mock) =>
    mock.method(SessionTask.prototype, "leave", async () => undefined),
  "lines that are committed after their task has ended": (mock) =>
    mock.method(SessionSink.prototype, "abandon", () => undefined),
  "a removed record that comes back from the topic": (mock) =>
    mock.method(Tombstones.prototype, "add", () => undefined),
};

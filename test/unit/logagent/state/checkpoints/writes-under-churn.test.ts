import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ACKS_TAKE_MS,
  CheckpointWriter,
} from "../../../../../logagent/state/checkpoints/checkpoint-writer.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

test("under churn the write for new IDs replaces that for progress, which resumes when the churn ends", async () => {
  const clock = new SettlingClock();
  const startMs = clock.monotonicMs();
  const writes: number[] = [];
  const writer = new CheckpointWriter({
    path: "checkpoints",
    clock,
    logger: recordedLog().log,
    prepare: async () => undefined,
    write: async () => void writes.push(clock.monotonicMs() - startMs),
    onFinished: () => undefined,
  });
  for (let ms = 50; ms <= 9_100; ms += 50) {
    await clock.advance(50);
    writer.touch();
    if (ms % 1_000 === 50) await writer.persisted();
    else if (ms % 200 === 0) writer.writeEarly();
  }
  await clock.advance(3_000);
  assert.deepEqual(
    writes.filter((ms) => ms > 7_000),
    [7_050, 8_050, 9_050, 10_000 + ACKS_TAKE_MS],
  );
});

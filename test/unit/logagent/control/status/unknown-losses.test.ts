import assert from "node:assert/strict";
import { copyFileSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";
import { agentView, metricsOf } from "./task-status.ts";

test("the alerting counter counts a truncation without a copy, but not a copytruncate rotation [slow]", async () => {
  await using fixture = await SourceFixture.open();
  fixture.clock.wallOffsetMs = Date.now();
  const log = fixture.path("app.log");
  writeFileSync(log, "first\n");
  const running = fixture.start({ path: log });
  const metrics = metricsOf(
    agentView({ tasks: () => [tailStatus("running", running.context, running.source)] }),
  );
  const counters = async () => {
    await fixture.run(running, 15_000);
    const text = await metrics.text();
    const names = ["logagent_losses_of_unknown_extent_total", "logagent_host_unknown_loss_records_total"];
    return names.map((name) => Number(new RegExp(`^${name}\\S* (\\d+)$`, "m").exec(text)?.[1]));
  };
  assert.deepEqual(await counters(), [0, 0]);

  await fixture.waitForKernelClock();
  copyFileSync(log, `${log}.1`);
  truncateSync(log);
  writeFileSync(log, "second\n");
  assert.deepEqual(await counters(), [1, 0]);

  truncateSync(log);
  assert.deepEqual(await counters(), [2, 1]);
});

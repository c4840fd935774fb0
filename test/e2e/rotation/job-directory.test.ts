// Each job has a log of its own, which is moved to `done/` when the job ends.
import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "./stalled-agent.ts";

const entries = [{ path: "*.log", rotated: "done/*" }];

test("a search examines each finished log a few times, and not once for each job [slow]", async (t) => {
  const jobs = 200;
  const before = `mkdir done; for job in $(seq ${jobs}); do echo $job > job-$job.log; done`;
  const agent = await start(t, { entries, before });
  const examined = t.mock.method(agent.owners, "rotatingTo");
  await agent.run("mv job-*.log done/", { polls: 2 });
  assert.ok(examined.mock.callCount() <= 10 * jobs, `${examined.mock.callCount()} times`);
  await agent.run(":");
  assert.equal(agent.lines().length, jobs);
  assert.deepEqual(agent.warnings(), []);
});

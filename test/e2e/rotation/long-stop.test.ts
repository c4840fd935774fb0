// Checkpoints expire after a day, but only while an agent runs.
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { start } from "./stalled-agent.ts";

const THREE_DAYS_MS = 3 * 86_400_000;
const script = (...commands: readonly string[]) =>
  [...commands, ":"].map((one) => `sleep 0.05; ${one}`).join("; ");

suite("a log that is created and rotated at the start of a stop of three days is shipped", () => {
  const rotate = ["echo a > new.log", "mv new.log new.log.1"];
  for (const path of ["*.log", "new.log"])
    for (const [name, [commands, lines]] of Object.entries({
      "from its renamed file": [[...rotate, "echo b > new.log"], "a b"],
      "from its archive": [[...rotate, "gzip new.log.1", "echo b > new.log"], "a b"],
      "if its path stays empty": [rotate, "a"],
    } as const))
      test(`${name}, with ${path}`, async (t) => {
        const agent = await start(t, { entries: [{ path }] });
        await agent.runWhileStopped(() => {
          agent.exec(script(...commands));
          t.mock.method(agent.clock, "wallMs", () => Date.now() + THREE_DAYS_MS);
        });
        assert.deepEqual([agent.lines().join(" "), agent.losses()], [lines, []]);
      });
});

test("an archive is not shipped again after its checkpoint has expired", async (t) => {
  const agent = await start(t);
  await agent.run(script("echo a > job.log"));
  await agent.run(script("mv job.log job.log.1"), { polls: 100 });
  await agent.run(script("gzip job.log.1"));
  t.mock.method(agent.clock, "wallMs", () => Date.now() + THREE_DAYS_MS);
  assert.equal(await agent.prune(), 0);
  await agent.runWhileStopped(script("echo b > job.log"));
  assert.deepEqual([agent.lines(), agent.losses()], [["a", "b"], []]);
});

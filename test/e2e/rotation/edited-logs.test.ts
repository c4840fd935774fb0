// An editor writes a copy of a log under another name, which a wide glob matches.
import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "./stalled-agent.ts";

const before = "echo 1 > app.log; echo secret > audit.log";
const entries = [{ path: "*", excludePaths: ["/**/audit.log"] }];

// `sed -i` takes these steps too, but too fast for a test.
for (const temporary of ["sedAb12cd", "XXab12Cd", "audit.log.tmp", "audit.log.new"])
  for (const isPolled of [false, true])
    test(`an excluded log that is rewritten through ${temporary} is not shipped${isPolled ? ", without inotify" : ""}`, async (t) => {
      const agent = await start(t, { entries, before, isPolled });
      await agent.run(`cat audit.log > ${temporary}`);
      await agent.run(`mv ${temporary} audit.log; echo later >> audit.log`, { polls: 20 });
      assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
      assert.deepEqual((await agent.watermark()).behind, []);
    });

for (const command of [
  "sed -i.bak s/e/E/ audit.log",
  "cp audit.log audit.log~",
  "cp audit.log audit.log.orig",
])
  test(`\`${command}\` does not ship an excluded log`, async (t) => {
    const agent = await start(t, { entries, before });
    await agent.run(command, { polls: 20 });
    assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
  });

test("a log with a name like sed's holds the watermark, and is shipped after a minute", async (t) => {
  const agent = await start(t, { entries, before });
  await agent.run("echo 2 > sedona001");
  assert.deepEqual(
    (await agent.watermark()).behind.map(([name]) => name),
    ["sedona001"],
  );
  t.mock.method(agent.clock, "wallMs", () => Date.now() + 60_000);
  await agent.run(":", { polls: 20 });
  assert.deepEqual([agent.lines(), agent.warnings()], [["1", "2"], []]);
});

test("the backup of an excluded log without an extension is not shipped", async (t) => {
  const agent = await start(t, { entries: [{ path: "*", excludePaths: ["/**/secure"] }] });
  await agent.run("echo 1 > messages; echo secret > secure; sed -i.bak s/e/E/ secure", { polls: 20 });
  assert.deepEqual(agent.lines(), ["1"]);
});

test("a name like sed's does not wait if no file has other rules", async (t) => {
  const agent = await start(t, { entries: [{ path: "*" }] });
  await agent.run("echo 1 > sediments");
  assert.deepEqual(agent.lines(), ["1"]);
});

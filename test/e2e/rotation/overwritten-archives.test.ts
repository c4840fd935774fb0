// A script writes each archive into the file of an earlier one, which keeps its inode number and creation time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "./stalled-agent.ts";

/** Lets the kernel's clock advance between the commands. */
const script = (...commands: readonly string[]) =>
  [...commands, ":"].map((one) => `sleep 0.03; ${one}`).join("; ");
const write = (line: string) => `echo ${line} >> app.log`;
const ROTATE = script("gzip -c app.log > app.log.1.gz", ": > app.log");
const SEARCH = { polls: 24 };
const NIGHTS = ["1", "2", "3"];

const SCRIPTS = {
  "truncates the log": ROTATE,
  "gives the archive no number": script("gzip -c app.log > app.log.gz", ": > app.log"),
  "deletes the log": script("gzip -c app.log > app.log.1.gz", "rm app.log"),
  "renames the log": script("mv app.log app.log.1", "gzip -c app.log.1 > app.log.1.gz", "rm app.log.1"),
  "copies the last archive to the next number": script("cp app.log.1.gz app.log.2.gz || :", ROTATE),
};

for (const [name, rotate] of Object.entries(SCRIPTS))
  for (const when of ["run", "runWhileStopped"] as const)
    test(`a script that ${name} loses no line in a ${when === "run" ? "stall" : "stop"}`, async (t) => {
      const agent = await start(t);
      for (const night of NIGHTS) {
        await agent.run(script(write(`seen-${night}`)), SEARCH);
        await agent[when](script(write(`unseen-${night}`), rotate), SEARCH);
      }
      const lines = NIGHTS.flatMap((night) => [`seen-${night}`, `unseen-${night}`]);
      assert.deepEqual([agent.lines(), agent.losses()], [lines, []]);
    });

test("an entry with `archives` ships such an archive's lines once", async (t) => {
  const agent = await start(t, { entries: [{ path: "app.log*", archives: true }] });
  for (const night of NIGHTS) {
    await agent.run(script(write(night)), SEARCH);
    await agent.run(ROTATE, SEARCH);
  }
  assert.deepEqual([agent.lines(), agent.losses()], [NIGHTS, []]);
});

test("the archive of a night with only a header does not stand for the later ones", async (t) => {
  const agent = await start(t, { before: write("header") });
  await agent.run(ROTATE, SEARCH);
  await agent.run(script(write("header"), write("1")), SEARCH);
  await agent.runWhileStopped(script(write("2"), ROTATE));
  assert.deepEqual([agent.lines(), agent.losses()], [["header", "header", "1", "2"], []]);
});

for (const target of ["> app.log.1.gz", "> app.log.gz", ">> app.log.1.gz"])
  test(`\`gzip -c app.log ${target}\` is a possible loss if the agent has only seen the log empty`, async (t) => {
    const rotate = script(`gzip -c app.log ${target}`, ": > app.log");
    const agent = await start(t, { before: "seq 2000 > app.log" });
    await agent.run(rotate, SEARCH);
    await agent.runWhileStopped(script(write("unseen"), rotate));
    assert.deepEqual(agent.losses(), ["app.log unknown: another file may have been at the path"]);
  });

for (const [name, command] of Object.entries({
  touched: "touch app.log.1.gz",
  recompressed: "zcat app.log.1.gz | gzip -1 > tmp; cat tmp > app.log.1.gz; rm tmp",
  "given a renamed log as another member": "mv app.log tmp; : > app.log; gzip -c tmp >> app.log.1.gz; rm tmp",
}))
  test(`an archive that is ${name} is neither shipped again nor reported`, async (t) => {
    const agent = await start(t, { before: "seq 2000 > app.log" });
    await agent.run(script("mv app.log app.log.1", "gzip app.log.1", write("next")), SEARCH);
    await agent.run(script(command), SEARCH);
    await agent.runWhileStopped(script());
    assert.deepEqual([agent.lines().length, agent.losses()], [2001, []]);
  });

test("an old archive that is touched after a log's first lines is no possible loss", async (t) => {
  const agent = await start(t, { before: script("echo old | gzip > app.log.2.gz", ": > app.log") });
  await agent.runWhileStopped(script(write("1"), "touch app.log.2.gz"));
  assert.deepEqual([agent.lines(), agent.losses()], [["1"], []]);
});

test("a damaged archive with an mtime in the future doesn't hold the watermark", async (t) => {
  const agent = await start(t, { before: "seq 2000 > app.log" });
  await agent.run(ROTATE, SEARCH);
  await agent.run("truncate -s 100 app.log.1.gz; touch -d tomorrow app.log.1.gz", SEARCH);
  assert.deepEqual((await agent.watermark()).behind, []);
});

// Routine events beside a rotation: `touch`, a new sibling file, and a file server whose clock differs from the agent's.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { suite, test } from "node:test";
import { Scenario } from "./scenario.ts";
import { kernelTick } from "./tail-case.ts";

const COPYTRUNCATE = "cp app.log app.log.1; : > app.log";

async function shell(scenario: Scenario, script: string): Promise<void> {
  await kernelTick();
  execFileSync("sh", ["-c", script], { cwd: scenario.fixture.path("") });
  await kernelTick();
}

suite("a log that was touched still resumes in its copy", () => {
  for (const [title, touch] of [
    ["if that overwrites an older one", "touch app.log"],
    ["after an mtime in the future", "touch -d '+1 min' app.log"],
  ] as const)
    test(title, async () => {
      await using scenario = await Scenario.open();
      await scenario.writeForeign("app.log.1");
      await scenario.write("app.log");
      await scenario.start("app.log");
      await shell(scenario, touch);
      await scenario.settle();
      await scenario.write("app.log");
      await scenario.settle();
      await scenario.write("app.log");
      await shell(scenario, COPYTRUNCATE);
      await scenario.write("app.log");
      await scenario.assertShipped();
    });

  test("if that keeps the mtime", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log", "x".repeat(20_000));
    await scenario.start("app.log*");
    await shell(scenario, "touch app.log");
    await scenario.assertShipped();
    await shell(scenario, "cp -p app.log app.log.1");
    await scenario.settle();
    await shell(scenario, ": > app.log");
    await scenario.write("app.log");
    await scenario.assertShipped();
  });
});

suite("a new file with the log's name and digits raises no alarm", () => {
  for (const script of ["mv app.log app.log.1; touch app.log", COPYTRUNCATE, "rm app.log"])
    test(`after ${script}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("app.log");
      await shell(scenario, script);
      if (script === "rm app.log") await scenario.write("app.log");
      await scenario.writeForeign("app-gc-pid4711.log");
      if (script !== "rm app.log") await scenario.write("app.log");
      await scenario.assertShipped();
    });
});

test("a file that is created together with the next log raises no alarm", async () => {
  await using scenario = await Scenario.open();
  await scenario.write("app.log");
  await scenario.start("app.log");
  await shell(scenario, "mv app.log app.log.1; : > app.log; echo gc > app.4242.log");
  await scenario.assertShipped();
});

suite("an idle log gets the same lines after logrotate's copytruncate and compress", () => {
  // logrotate gives the compressed copy the mtime of the log.
  const script = "cp -p app.log app.log.$N; : > app.log; gzip app.log.$N";
  for (const isDown of [false, true])
    for (const line of ["backup done", "x".repeat(20_000)])
      test(`${line.length} bytes are shipped each time while the agent ${isDown ? "is down" : "runs"}`, async () => {
        await using scenario = await Scenario.open();
        await scenario.write("app.log", line);
        await scenario.start("app.log");
        for (const day of [20261201, 20261202]) {
          await kernelTick();
          await scenario.assertShipped();
          const rotate = async () => {
            await shell(scenario, `N=${day}; ${script}`);
            await scenario.write("app.log", line);
          };
          await (isDown ? scenario.whileDown(rotate) : rotate());
          await scenario.assertShipped();
        }
      });
});

suite("on a file server whose clock differs by a minute", () => {
  async function open(serverAheadMs: number): Promise<Scenario> {
    const scenario = await Scenario.open();
    scenario.fixture.clock.wallMs = () => Date.now() - serverAheadMs;
    return scenario;
  }

  test("a file that was rotated unseen to a random name is reported", async () => {
    await using scenario = await open(60_000);
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.move("app.log", "app-a8f3k2.log");
    await scenario.writeForeign("app.log", "never seen");
    await scenario.move("app.log", "app-9zq7x1b.log");
    await scenario.write("app.log");
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test('"from: end" ships no file that was rotated before', async () => {
    await using scenario = await open(60_000);
    await scenario.writeForeign("app.log", "old");
    await scenario.move("app.log", "app.log.1");
    await scenario.writeForeign("app.log", "old too");
    await scenario.start("app.log", { from: "end" });
    await scenario.assertShipped();
    assert.deepEqual(scenario.notes, []);
  });

  test("an empty log that is rotated and compressed while the agent is down raises no alarm", async () => {
    await using scenario = await open(-60_000);
    await shell(scenario, "touch app.log");
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await shell(scenario, "mv app.log app.log.1; gzip app.log.1");
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
  });
});

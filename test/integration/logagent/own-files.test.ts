import assert from "node:assert/strict";
import { once } from "node:events";
import { renameSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { suite, test } from "node:test";
import { isFolderLocked } from "../../../base/fs/folder-lock.ts";
import { eventually, freePort } from "../../support/process.ts";
import { LifecycleFixture, LONG_WAIT } from "../../system/agent-lifecycle/lifecycle-fixture.ts";

suite("the agent's own files and resources", { concurrency: 3 }, () => {
  test("an agent does not read its own output, log or data, even through a symlink or after a topic change", async () => {
    await using fixture = await LifecycleFixture.open();
    symlinkSync(fixture.path("out/t.log"), fixture.path("log/link.log"));
    await fixture.put("web", { topic: "t", path: "{log/*,*.log,data/checkpoints/checkpoints}" });
    fixture.write("1");
    const agent = await fixture.startAgent({ logFile: fixture.path("agent.log") });
    for (const what of [
      /link.log is this agent's own output/,
      /agent.log is this agent's own log/,
      /is in this agent's data directory/,
    ])
      await fixture.shows(what);
    await agent.stop();
    assert.deepEqual(fixture.lines("t"), ["1"]);

    await fixture.put("web", { topic: "u", path: "{log,out}/*" });
    fixture.write("2");
    await fixture.startAgent();
    await fixture.shows(/u.log is this agent's own output/);
    await fixture.arrives("u", ["2"]);
  });

  test("other logs in the file sink's folder are shipped", async () => {
    await using fixture = await LifecycleFixture.open();
    await fixture.put("web", { topic: "t", path: "log/*.log" });
    fixture.write("1", "log/t-2026-01-01.log");
    await fixture.startAgent({ config: { sink: { type: "file", path: fixture.path("log") } } });
    await fixture.shows(/t.log is this agent's own output/);
    await fixture.arrives("t", ["1"], "log");
  });

  test("one agent can ship another's output, but a loop is refused", async () => {
    await using fixture = await LifecycleFixture.open();
    await fixture.put("web", { topic: "t" });
    await fixture.put("next", { topic: "u", path: "out/*.log" });
    fixture.write("1");
    await fixture.startAgent();
    await fixture.startAgent({
      config: {
        ip: "next",
        dataDir: fixture.path("data2"),
        sink: { type: "file", path: fixture.path("out2") },
      },
    });
    await fixture.arrives("u", ["1"], "out2");
    await fixture.put("web", { topic: "t", path: "{log,out2}/*.log" });
    await fixture.shows(/^web .*u.log is the output of another agent/m);
    assert.deepEqual(fixture.lines("t"), ["1"]);

    await fixture.put("web", {
      topic: "t",
      path: "{log,out2}/*.log",
      excludePaths: [fixture.path("out2/**")],
    });
    await fixture.put("next", { topic: "v", path: "out/*.log" });
    await fixture.shows(/^next alive applied: \nweb alive applied: $/);
    fixture.write("2");
    await fixture.arrives("v", ["2"], "out2");
  });

  test("a second agent waits for an output file that the first one is writing", async () => {
    await using fixture = await LifecycleFixture.open();
    await fixture.put("web", { topic: "t" });
    await fixture.put("next", { topic: "t", path: "log/b.log" });
    fixture.write("a");
    fixture.write("b", "log/b.log");
    const first = await fixture.startAgent();
    await fixture.arrives("t", ["a"]);
    await fixture.startAgent({ config: { ip: "next", dataDir: fixture.path("data2") } });
    await fixture.shows(/^next .*another agent writes this file/);
    await first.stop();
    await fixture.arrives("t", ["a", "b"]);
  });

  test("an HTTP port in use does not stop shipping, and is bound as soon as it is free", async () => {
    await using fixture = await LifecycleFixture.open();
    const port = await freePort();
    const other = createServer().listen(port, "127.0.0.1").unref();
    await once(other, "listening");
    await fixture.put("web", { topic: "t" });
    fixture.write("1");
    const agent = await fixture.startAgent({ config: { http: `127.0.0.1:${port}` } });
    await fixture.arrives("t", ["1"]);
    await fixture.shows(/the port is already in use/);
    other.close();
    await agent.waitForLine('"http server listening', LONG_WAIT);
    assert.equal((await fetch(`http://127.0.0.1:${port}/readyz`)).status, 200);
  });

  test("an unwritable agent log does not stop shipping", async () => {
    await using fixture = await LifecycleFixture.open();
    await fixture.put("web", { topic: "t" });
    fixture.write("1");
    const agent = await fixture.startAgent({ within: ["sh", "-c", 'exec "$@" 2>/dev/full', "sh"] });
    await fixture.arrives("t", ["1"]);
    assert.equal((await agent.stop()).code, 0);
  });

  test("a data folder that was removed is locked again", async () => {
    await using fixture = await LifecycleFixture.open();
    await fixture.startAgent();
    await fixture.shows(/^web alive/);
    renameSync(fixture.path("data"), fixture.path("gone"));
    await eventually(async () => assert.equal(await isFolderLocked(fixture.path("data")), true), LONG_WAIT);
  });
});

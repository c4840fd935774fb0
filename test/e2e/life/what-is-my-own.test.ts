import assert from "node:assert/strict";
import { once } from "node:events";
import { renameSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { suite, test } from "node:test";
import { isFolderLocked } from "../../../base/folder-lock.ts";
import { eventually, freePort } from "../../support/process.ts";
import { LifeBed, PATIENCE } from "./life-bed.ts";

suite("what is my own, and what may stop me?", { concurrency: 3 }, () => {
  test("an agent reads neither its output, its log nor its data, also through a link and after a new topic", async () => {
    await using bed = await LifeBed.open();
    symlinkSync(bed.path("out/t.log"), bed.path("log/link.log"));
    await bed.put("web", { topic: "t", path: "{log/*,*.log,data/checkpoints/checkpoints}" });
    bed.write("1");
    const agent = await bed.startAgent({ logFile: bed.path("agent.log") });
    for (const what of [
      /link.log is this agent's own output/,
      /agent.log is this agent's own log/,
      /is in this agent's data folder/,
    ])
      await bed.shows(what);
    await agent.stop();
    assert.deepEqual(bed.lines("t"), ["1"]);

    await bed.put("web", { topic: "u", path: "{log,out}/*" });
    bed.write("2");
    await bed.startAgent();
    await bed.shows(/u.log is this agent's own output/);
    await bed.arrives("u", ["2"]);
  });

  test("logs that lie in the folder of the file sink are shipped", async () => {
    await using bed = await LifeBed.open();
    await bed.put("web", { topic: "t", path: "log/*.log" });
    bed.write("1", "log/t-2026-01-01.log");
    await bed.startAgent({ config: { sink: { type: "file", path: bed.path("log") } } });
    await bed.shows(/t.log is this agent's own output/);
    await bed.arrives("t", ["1"], "log");
  });

  test("one agent may pass on the output of another, and the way back is refused", async () => {
    await using bed = await LifeBed.open();
    await bed.put("web", { topic: "t" });
    await bed.put("next", { topic: "u", path: "out/*.log" });
    bed.write("1");
    await bed.startAgent();
    await bed.startAgent({
      config: { ip: "next", dataDir: bed.path("data2"), sink: { type: "file", path: bed.path("out2") } },
    });
    await bed.arrives("u", ["1"], "out2");
    await bed.put("web", { topic: "t", path: "{log,out2}/*.log" });
    await bed.shows(/^web .*u.log is the output of another agent/m);
    assert.deepEqual(bed.lines("t"), ["1"]);

    await bed.put("web", { topic: "t", path: "{log,out2}/*.log", excludePaths: [bed.path("out2/**")] });
    await bed.put("next", { topic: "v", path: "out/*.log" });
    await bed.shows(/^next alive applied: \nweb alive applied: $/);
    bed.write("2");
    await bed.arrives("v", ["2"], "out2");
  });

  test("a second agent waits for a file of the sink that the first one writes", async () => {
    await using bed = await LifeBed.open();
    await bed.put("web", { topic: "t" });
    await bed.put("next", { topic: "t", path: "log/b.log" });
    bed.write("a");
    bed.write("b", "log/b.log");
    const first = await bed.startAgent();
    await bed.arrives("t", ["a"]);
    await bed.startAgent({ config: { ip: "next", dataDir: bed.path("data2") } });
    await bed.shows(/^next .*another agent writes this file/);
    await first.stop();
    await bed.arrives("t", ["a", "b"]);
  });

  test("a taken port stops no line, and is served as soon as it is free", async () => {
    await using bed = await LifeBed.open();
    const port = await freePort();
    const other = createServer().listen(port, "127.0.0.1").unref();
    await once(other, "listening");
    await bed.put("web", { topic: "t" });
    bed.write("1");
    const agent = await bed.startAgent({ config: { http: `127.0.0.1:${port}` } });
    await bed.arrives("t", ["1"]);
    await bed.shows(/the port is in use/);
    other.close();
    await agent.waitForLine('"http is served', PATIENCE);
    assert.equal((await fetch(`http://127.0.0.1:${port}/readyz`)).status, 200);
  });

  test("a log that can't be written stops no line", async () => {
    await using bed = await LifeBed.open();
    await bed.put("web", { topic: "t" });
    bed.write("1");
    const agent = await bed.startAgent({ within: ["sh", "-c", 'exec "$@" 2>/dev/full', "sh"] });
    await bed.arrives("t", ["1"]);
    assert.equal((await agent.stop()).code, 0);
  });

  test("a data folder that was removed is locked again", async () => {
    await using bed = await LifeBed.open();
    await bed.startAgent();
    await bed.shows(/^web alive/);
    renameSync(bed.path("data"), bed.path("gone"));
    await eventually(async () => assert.equal(await isFolderLocked(bed.path("data")), true), PATIENCE);
  });
});

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { messagesOf } from "../../../../../../conf/diagnostics/problems.ts";
import { openCase, SETTLED_MS, whileDown } from "./tail-case.ts";

suite("files that appear later", () => {
  test("are found in new directories that a wildcard matches", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("svc-*/day-*/*.log") });
    await fixture.run(running, 1000);
    for (let i = 0; i < 5; i++) {
      mkdirSync(fixture.path(`svc-${i}/day-1`), { recursive: true });
      writeFileSync(fixture.path(`svc-${i}/day-1/app.log`), `${i}\n`);
      await fixture.run(running, 2000);
    }
    assert.deepEqual(fixture.sink.lines(), ["0", "1", "2", "3", "4"]);
    await fixture.stop(running);
  });

  test("are found in a directory that is removed and recreated", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("svc/*.log") });
    for (let turn = 0; turn < 3; turn++) {
      mkdirSync(fixture.path("svc"));
      writeFileSync(fixture.path("svc/app.log"), `${turn}\n`);
      await fixture.run(running, 2000);
      rmSync(fixture.path("svc"), { recursive: true });
      await fixture.run(running, SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), ["0", "1", "2"]);
    await fixture.stop(running);
  });

  test("get a hint with the escaped path if they are named exactly like the glob", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("[shop][sql server].log") });
    writeFileSync(fixture.path("[shop][sql server].log"), "1\n");
    await fixture.run(running, SETTLED_MS);
    const [problem] = messagesOf(running.context.problems.list());
    assert.match(
      problem ?? "",
      /^Cannot find a file: .*escape it as ".*\\\\\[shop\\\\\]\\\\\[sql server\\\\\]\.log"$/,
    );

    writeFileSync(fixture.path("ss.log"), "2\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });

  test("are found even if their directory did not exist at the start", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("not/yet/app.log") });
    await fixture.run(running, SETTLED_MS);
    mkdirSync(fixture.path("not/yet"), { recursive: true });
    writeFileSync(fixture.path("not/yet/app.log"), "1\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1"]);
    await fixture.stop(running);
  });

  test("are read from their start if they are moved into the glob with existing content", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.tmp"), "1\n2\n");
    const running = fixture.start({ path: fixture.path("*.log"), from: "end" });
    await fixture.run(running, 1000);
    renameSync(fixture.path("app.tmp"), fixture.path("app.log"));
    await fixture.run(running, 2000);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    await fixture.stop(running);
  });

  test("are shipped with from: end if they were written while the agent was down", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("old.log"), "old\n");
    let running = fixture.start({ path: fixture.path("*.log"), from: "end" });
    await fixture.step(running);
    appendFileSync(fixture.path("old.log"), "1\n");
    await fixture.step(running, 1000);
    running = await whileDown(fixture, running, () => {
      appendFileSync(fixture.path("old.log"), "2\n");
      writeFileSync(fixture.path("new.log"), "3\n");
    });
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines().sort(), ["1", "2", "3"]);
    await fixture.stop(running);
  });
});

suite("existing files", () => {
  test("are ignored if they are old, until they are written to, and are then read in full", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("old.log"), "1\n");
    utimesSync(fixture.path("old.log"), 1000, 1000);
    writeFileSync(fixture.path("new.log"), "2\n");
    const running = fixture.start({ path: fixture.path("*.log"), ignoreOlderThanSeconds: 3600 });
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["2"]);
    appendFileSync(fixture.path("old.log"), "3\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["2", "1", "3"]);
    await fixture.stop(running);
  });

  test("that match two entries are read once, by the first, and the other reports the overlap", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const first = fixture.start({ path: fixture.path("app.log"), topic: "first" });
    const second = fixture.start({ path: fixture.path("*.log"), topic: "second" });
    await fixture.step(first);
    await fixture.step(second);
    appendFileSync(fixture.path("app.log"), "2\n");
    await fixture.run(first, 1000);
    await fixture.run(second, 1000);
    assert.deepEqual(fixture.sink.lines("first"), ["1", "2"]);
    assert.deepEqual(fixture.sink.lines("second"), []);
    assert.equal(second.context.problems.list().length, 1);
    await fixture.stop(first);
    await fixture.stop(second);
  });
});

import assert from "node:assert/strict";
import { appendFileSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { followPaths } from "../../../../../logagent/inputs/file/follow-paths.ts";
import { LINGER_MS } from "../../../../../logagent/inputs/file/reader/tailer.ts";
import type { Running, SourceFixture } from "../../../../support/source-fixture.ts";
import {
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  rotate,
  SETTLED_MS,
  text,
} from "./reported-bugs/tail-case.ts";

/** Applies a config as the supervisor does, setting the entry order first. */
async function follow(fixture: SourceFixture, paths: readonly string[]): Promise<void> {
  await followPaths(
    paths.map((path) => ({ path, topic: "t" })),
    fixture.deps,
  );
}

/** Writes ten lines and rotates, repeatedly, without a poll in between. */
async function rotateUnseen(fixture: SourceFixture, times: number, from = 0): Promise<void> {
  for (let turn = 0; turn < times; turn += 1) {
    await kernelTick();
    appendFileSync(fixture.path("app.log"), text(numbered("app", from + 10 * turn, 10)));
    await kernelTick();
    rotate(fixture, "app.log", 9);
  }
  await kernelTick();
  appendFileSync(fixture.path("app.log"), text(numbered("app", from + 10 * times, 10)));
}

async function endsWith(fixture: SourceFixture, running: Running, count: number): Promise<void> {
  await fixture.run(running, 4 * SETTLED_MS);
  assert.deepEqual(fixture.sink.lines(), numbered("app", 0, count));
  assert.deepEqual(losses(fixture), []);
  await fixture.stop(running);
}

suite("rotated files that the agent never saw, while a config changes entries", () => {
  test("are found even if an older agent applied a glob that is now invalid", async () => {
    await using fixture = await openCase();
    await follow(fixture, [fixture.path("*.log")]);
    const before = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(before);
    fixture.checkpoints.markApplied(fixture.path("{app,other.log"));
    await fixture.stop(before);
    await fixture.checkpoints.close();
    await fixture.openCheckpoints();
    await rotateUnseen(fixture, 3);
    await follow(fixture, [fixture.path("app.log")]);
    const running = fixture.start({ path: fixture.path("app.log") });
    await endsWith(fixture, running, 40);
    assert.deepEqual(running.context.problems.list(), []);
  });

  for (const isRestarted of [false, true]) {
    const when = isRestarted ? ", while the agent is down" : "";
    test(`at a path where the previous entry never saw a file${when}: all lines arrive in order`, async () => {
      await using fixture = await openCase();
      await follow(fixture, [fixture.path("*.log")]);
      const before = fixture.start({ path: fixture.path("*.log") });
      await fixture.step(before);
      await fixture.stop(before);
      if (isRestarted) {
        await fixture.checkpoints.close();
        await fixture.openCheckpoints();
      }
      await rotateUnseen(fixture, 3);
      await follow(fixture, [fixture.path("app.log")]);
      await endsWith(fixture, fixture.start({ path: fixture.path("app.log") }), 40);
    });
  }

  test("after a deleted file that the previous entry shipped: all lines arrive in order", async () => {
    await using fixture = await openCase();
    await follow(fixture, [fixture.path("*.log")]);
    const before = fixture.start({ path: fixture.path("*.log") });
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.step(before);
    unlinkSync(fixture.path("app.log"));
    await fixture.run(before, LINGER_MS + 4 * SETTLED_MS);
    await fixture.stop(before);
    assert.deepEqual([...fixture.checkpoints.all()], []);
    await rotateUnseen(fixture, 3, 10);
    await follow(fixture, [fixture.path("app.log")]);
    await endsWith(fixture, fixture.start({ path: fixture.path("app.log") }), 50);
  });

  test("a new entry precedes one whose task starts first after a restart: all lines arrive in order", async () => {
    await using fixture = await openCase();
    await follow(fixture, [fixture.path("*.log")]);
    const before = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(before);
    await fixture.stop(before);
    await fixture.checkpoints.close();
    await rotateUnseen(fixture, 2);
    await fixture.openCheckpoints();
    await follow(fixture, [fixture.path("app.log"), fixture.path("*.log")]);
    const [all, one] = [
      fixture.start({ path: fixture.path("*.log") }),
      fixture.start({ path: fixture.path("app.log") }),
    ];
    await fixture.step(all);
    await fixture.step(one);
    await endsWith(fixture, one, 30);
    await fixture.stop(all);
  });

  test("are not shipped if they were rotated before any entry covered their path", async () => {
    await using fixture = await openCase();
    await follow(fixture, [fixture.path("other*.log")]);
    const before = fixture.start({ path: fixture.path("other*.log") });
    await fixture.step(before);
    await fixture.stop(before);
    await rotateUnseen(fixture, 2);
    await follow(fixture, [fixture.path("*.log")]);
    const after = fixture.start({ path: fixture.path("*.log") });
    await fixture.run(after, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 20, 10));
    await fixture.stop(after);
  });

  test("an entry with from: end skips files that were rotated before it", async () => {
    await using fixture = await openCase();
    await follow(fixture, [fixture.path("*.log")]);
    const before = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(before);
    await fixture.stop(before);
    await rotateUnseen(fixture, 2);
    await follow(fixture, [fixture.path("app.log")]);
    const after = fixture.start({ path: fixture.path("app.log"), from: "end" });
    await fixture.run(after, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), []);
    await fixture.stop(after);
  });

  test("a scan opens no file that a new config has reassigned meanwhile: all lines arrive in order", async () => {
    await using fixture = await openCase();
    const [all, path] = [fixture.path("*.log"), fixture.path("app.log")];
    await follow(fixture, [all]);
    let first = fixture.start({ path: all });
    writeFileSync(path, text(numbered("app", 0, 10)));
    writeFileSync(fixture.path("old.log"), "old\n");
    await fixture.step(first);
    await fixture.stop(first);
    unlinkSync(fixture.path("old.log"));
    first = fixture.start({ path: all });
    const { folders } = fixture.scans;
    const list = folders.list.bind(folders);
    // The scan searches for the missing file after it has matched the glob.
    folders.list = async (folder) => {
      folders.list = list;
      await follow(fixture, [path, all]);
      return list(folder);
    };
    await fixture.step(first);
    assert.equal(folders.list, list);
    await rotateUnseen(fixture, 2, 10);
    const second = fixture.start({ path });
    for (let passed = 0; passed < 4 * SETTLED_MS; passed += 250) {
      await fixture.step(first, 125);
      await fixture.step(second, 125);
    }
    assert.deepEqual(linesAt(fixture, "app.log"), numbered("app", 0, 40));
    await fixture.stop(first);
    await fixture.stop(second);
  });

  test("a shipped and deleted file that was handed to another entry is not pruned by its previous one", async () => {
    await using fixture = await openCase();
    const [all, path] = [fixture.path("*.log"), fixture.path("app.log")];
    await follow(fixture, [all]);
    const first = fixture.start({ path: all });
    writeFileSync(path, text(numbered("app", 0, 10)));
    await fixture.step(first);
    unlinkSync(path);
    let [record] = fixture.checkpoints.all();
    while (record?.writes !== "ended") await fixture.run(first, 1_000);
    await follow(fixture, [path, all]);
    await fixture.run(first, 4 * SETTLED_MS);
    [record] = fixture.checkpoints.all();
    assert.equal(record?.entry, path);
    await fixture.stop(first);
  });
});

test("the last scan of a removed catch-all entry leaves the files of an entry that was removed with it", async () => {
  await using fixture = await openCase();
  const [secret, catchAll] = [fixture.path("secret.log"), fixture.path("*.log")];
  await follow(fixture, [secret, catchAll]);
  const running = fixture.start({ path: catchAll });
  await fixture.run(running, SETTLED_MS);
  writeFileSync(secret, "password\n");
  writeFileSync(fixture.path("app.log"), "plain\n");
  await follow(fixture, []);
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(fixture.sink.lines(), ["plain"]);
});

test("a stopping catch-all entry does not ship a file that a new config has given to its successor", async () => {
  await using fixture = await openCase();
  const [secret, catchAll] = [fixture.path("secret.log"), fixture.path("*.log")];
  await follow(fixture, [secret, catchAll]);
  writeFileSync(fixture.path("app.log"), "");
  const running = fixture.start({ path: catchAll });
  await fixture.run(running, SETTLED_MS);
  writeFileSync(secret, "password\n");
  appendFileSync(fixture.path("app.log"), "plain\n");
  await follow(fixture, [catchAll]);
  running.source.beginStop();
  await running.source.searchBeforeStop(undefined);
  await fixture.run(running, SETTLED_MS);
  await fixture.stop(running);
  assert.deepEqual(fixture.sink.lines(), ["plain"]);
  await fixture.run(fixture.start({ path: catchAll }), SETTLED_MS);
  assert.deepEqual(fixture.sink.lines(), ["plain", "password"]);
});

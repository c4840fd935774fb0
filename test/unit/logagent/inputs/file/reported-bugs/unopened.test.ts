import assert from "node:assert/strict";
import fs, { appendFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { suite, type TestContext, test } from "node:test";
import { CodedError } from "../../../../../../base/errors.ts";
import { compileGlob } from "../../../../../../base/patterns/glob.ts";
import { messagesOf } from "../../../../../../conf/diagnostics/problems.ts";
import { findFiles } from "../../../../../../logagent/files/glob-walk.ts";
import { type Running, SourceFixture } from "../../../../../support/source-fixture.ts";
import { compress, kernelTick, losses, numbered, openCase, SETTLED_MS, text } from "./tail-case.ts";

/** Denies access to the files in `old`. */
async function openRestricted(): Promise<SourceFixture> {
  const fixture = await SourceFixture.open({ allow: ["/**/logs/*"] });
  fixture.clock.wallMs = Date.now;
  mkdirSync(fixture.path("old"));
  return fixture;
}

/** Between two polls, a file is created and moved to the unreadable directory. */
async function rotateUnseen(fixture: SourceFixture): Promise<Running> {
  writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
  const running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  renameSync(fixture.path("app.log"), fixture.path("old/app.log.2"));
  await kernelTick();
  writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
  await kernelTick();
  renameSync(fixture.path("app.log"), fixture.path("old/app.log.1"));
  writeFileSync(fixture.path("app.log"), text(numbered("app", 20, 10)));
  await fixture.run(running, 2 * SETTLED_MS);
  assert.match(
    messagesOf(running.context.problems.list()).join(),
    /old\/app\.log\.1.*it is outside every path that "allow" names/,
  );
  return running;
}

suite("a rotated file that cannot be opened when it is found", () => {
  test("is shipped once it can be opened, even after its successor", async () => {
    await using fixture = await openRestricted();
    const running = await rotateUnseen(fixture);
    renameSync(fixture.path("old/app.log.1"), fixture.path("app.log.2"));
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines().sort(), numbered("app", 0, 30).sort());
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("gets a loss record if it is deleted", async () => {
    await using fixture = await openRestricted();
    const running = await rotateUnseen(fixture);
    rmSync(fixture.path("old/app.log.1"));
    await fixture.run(running, 4 * SETTLED_MS);
    const size = text(numbered("app", 10, 10)).length;
    assert.deepEqual(losses(fixture)[0], [0, size, "gone while nobody held it"]);
    await fixture.stop(running);
  });

  test("resumes at its offset if it was known, and has been compressed since", async () => {
    await using fixture = await openRestricted();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    await fixture.stop(running);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 20)));
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    compress(fixture.path("app.log.1"), "gz");
    renameSync(fixture.path("app.log.1.gz"), fixture.path("old/app.log.1.gz"));
    const after = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(after, 2 * SETTLED_MS);
    assert.match(
      messagesOf(after.context.problems.list()).join(),
      /Cannot read .*app.log.1.gz: it is outside every path that "allow" names/,
    );
    assert.deepEqual(losses(fixture), []);
    renameSync(fixture.path("old/app.log.1.gz"), fixture.path("app.log.1.gz"));
    await fixture.run(after, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(after);
  });
});

suite("a new file that the agent has no permission to open", () => {
  async function startDenied(fixture: SourceFixture, mock: TestContext["mock"]) {
    const path = fixture.path("app.log");
    const { openSync } = fs;
    const denial = mock.method(fs, "openSync", (...args: Parameters<typeof openSync>) => {
      if (args[0] === path && args[1] !== "w" && args[1] !== "a")
        throw new CodedError("EACCES", "permission denied");
      return openSync(...args);
    });
    syncBuiltinESMExports();
    writeFileSync(path, "one\n");
    const running = fixture.start({ path });
    await fixture.run(running, 2_000);
    appendFileSync(path, "two\n");
    await fixture.run(running, 2_000);
    denial.mock.restore();
    syncBuiltinESMExports();
    assert.match(messagesOf(running.context.problems.list()).join(), /permission denied/);
    return { running, path };
  }

  test("gets a loss record if it is deleted", async ({ mock }) => {
    await using fixture = await openCase();
    const { running, path } = await startDenied(fixture, mock);
    rmSync(path);
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(losses(fixture), [
      [0, 8, "gone while nobody held it"],
      [8, "unknown", "gone while nobody held it"],
    ]);
    await fixture.stop(running);
  });

  test("is shipped without a loss record once it can be opened", async ({ mock }) => {
    await using fixture = await openCase();
    const { running } = await startDenied(fixture, mock);
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual([fixture.sink.lines(), losses(fixture)], [["one", "two"], []]);
    await fixture.stop(running);
  });
});

for (const [name, code, isProblem] of [
  ["lost+found", "EACCES", false],
  ["lost+found", "EIO", true],
  ["private", "EACCES", true],
] as const)
  test(`${code} for the directory ${name} is ${isProblem ? "a" : "no"} problem`, async ({ mock }) => {
    await using fixture = await SourceFixture.open();
    const folder = fixture.path(name);
    mkdirSync(folder);
    const { readdirSync } = fs;
    const listing = mock.method(fs, "readdirSync", (...args: Parameters<typeof readdirSync>) => {
      if (args[0] === folder) throw new CodedError(code, "cannot list");
      return readdirSync(...args);
    });
    syncBuiltinESMExports();
    const options = { signal: new AbortController().signal, mounts: fixture.scans.mounts };
    const { problems, folders } = await findFiles(compileGlob(fixture.path("*/*.log")), options);
    listing.mock.restore();
    syncBuiltinESMExports();
    assert.deepEqual([problems.length, [...folders].includes(folder)], [isProblem ? 1 : 0, isProblem]);
  });

import assert from "node:assert/strict";
import {
  appendFileSync,
  chmodSync,
  linkSync,
  renameSync,
  statSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { linesAt, numbered, openCase, SETTLED_MS, text, whileDown } from "./tail-case.ts";

/** Creates files until one reuses the deleted file's inode. Most file systems reuse it at once. */
function writeOnInode(path: string, ino: number, content: string): boolean {
  for (let i = 0; i < 50; i++) {
    const candidate = i === 0 ? path : `${path}.candidate-${i}`;
    writeFileSync(candidate, content);
    if (statSync(candidate).ino !== ino) continue;
    if (candidate !== path) renameSync(candidate, path);
    return true;
  }
  return false;
}

suite("a file that reuses an inode", () => {
  test("is read from its start if it is longer and has the same name", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.csv"), "a;b\n1;2\n");
    let running = fixture.start({ path: fixture.path("*.csv") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      const { ino } = statSync(fixture.path("app.csv"));
      unlinkSync(fixture.path("app.csv"));
      writeOnInode(fixture.path("app.csv"), ino, "a;b\n3;4\n5;6\n7;8\n");
    });
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(linesAt(fixture, "app.csv"), ["a;b", "1;2", "a;b", "3;4", "5;6", "7;8"]);
    await fixture.stop(running);
  });

  test("is read from its start if it has another name, in a directory where files come and go", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("0940.data"), text(numbered("0940", 0, 50)));
    const running = fixture.start({ path: fixture.path("*.data") });
    await fixture.step(running);
    // The inode is reused only after the file is closed.
    unlinkSync(fixture.path("0940.data"));
    await fixture.run(running, 90_000);
    assert.equal(running.source.openFiles, 0);
    writeFileSync(fixture.path("1400.data"), text(numbered("1400", 0, 80)));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(linesAt(fixture, "1400.data"), numbered("1400", 0, 80));
    await fixture.stop(running);
  });

  test("is read from its start if it is the active file, and the inode was that of a deleted rotated file [slow]", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "banner\n0\n");
    const running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    const expected = ["banner", "0"];
    for (let turn = 1; turn <= 6; turn++) {
      renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
      await fixture.run(running, 90_000);
      unlinkSync(fixture.path("app.log.1"));
      await fixture.run(running, 90_000);
      writeFileSync(fixture.path("app.log"), `banner\n${turn}\n`);
      expected.push("banner", String(turn));
      await fixture.run(running, SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), expected);
    await fixture.stop(running);
  });
});

suite("files that look alike", () => {
  test("are both read if they start with the same four kilobytes", async () => {
    await using fixture = await openCase();
    const banner = text(numbered("license", 0, 300));
    writeFileSync(fixture.path("a.log"), `${banner}a\n`);
    writeFileSync(fixture.path("b.log"), `${banner}b\n`);
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("a.log"), "a2\n");
    appendFileSync(fixture.path("b.log"), "b2\n");
    await fixture.run(running, 1000);
    assert.deepEqual(linesAt(fixture, "a.log").slice(300), ["a", "a2"]);
    assert.deepEqual(linesAt(fixture, "b.log").slice(300), ["b", "b2"]);
    await fixture.stop(running);
  });

  test("are both read if they are identical", async () => {
    await using fixture = await openCase();
    for (const name of ["a.log", "b.log"]) writeFileSync(fixture.path(name), "job done\n");
    let running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => writeFileSync(fixture.path("c.log"), "job done\n"));
    await fixture.run(running, 1000);
    assert.deepEqual(
      fixture.sink.arrived.map(({ path }) => path).sort(),
      ["a.log", "b.log", "c.log"].map((name) => fixture.path(name)),
    );
    await fixture.stop(running);
  });

  test("are each read when written to, if they start empty", async () => {
    await using fixture = await openCase();
    const names = ["a.log", "b.log", "c.log"];
    for (const name of names) writeFileSync(fixture.path(name), "");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.run(running, SETTLED_MS);
    for (const name of names) appendFileSync(fixture.path(name), `${name}\n`);
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines().sort(), names);
    await fixture.stop(running);
  });

  test("are read at once even if they have only one line or one byte", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("a.log"), "\n");
    writeFileSync(fixture.path("b.log"), "x\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines().sort(), ["", "x"]);
    await fixture.stop(running);
  });
});

suite("one file", () => {
  test("with two hard links is read once", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("a.log"), "1\n");
    linkSync(fixture.path("a.log"), fixture.path("b.log"));
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("b.log"), "2\n");
    unlinkSync(fixture.path("a.log"));
    await fixture.run(running, SETTLED_MS);
    appendFileSync(fixture.path("b.log"), "3\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    await fixture.stop(running);
  });

  test("is not read again after touch or chmod", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (const mode of [0o600, 0o644]) {
      utimesSync(fixture.path("app.log"), mode, mode);
      chmodSync(fixture.path("app.log"), mode);
      await fixture.run(running, 1000);
    }
    running = await whileDown(fixture, running, () => utimesSync(fixture.path("app.log"), 1, 1));
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["1"]);
    await fixture.stop(running);
  });
});

import assert from "node:assert/strict";
import { linkSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { PathOwners } from "../../../../../logagent/inputs/file/discovery/owners.ts";
import { OVERLAPS_CHECKED_MAX } from "../../../../../logagent/inputs/file/scan/matches.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

suite("TailSource and PathOwners", () => {
  test("the first matching entry ships a file, and the other reports the overlap", async () => {
    await using fixture = await SourceFixture.open();
    for (const name of ["a", "b", "c"]) writeFileSync(fixture.path(`${name}.log`), `${name}\n`);
    fixture.owners.setOrder([fixture.path("a.log"), fixture.path("*.log")]);
    const all = fixture.start({ path: fixture.path("*.log"), topic: "all" });
    const one = fixture.start({ path: fixture.path("a.log"), topic: "one" });
    await fixture.step(all);
    await fixture.step(one);
    assert.deepEqual(fixture.sink.lines("all"), ["b", "c"]);
    assert.deepEqual(fixture.sink.lines("one"), ["a"]);
    assert.deepEqual(messagesOf(all.context.problems.list()), [
      `Cannot ship ${fixture.path("a.log")}: the entry ${fixture.path("a.log")} comes first and ships it`,
    ]);
    assert.deepEqual(one.context.problems.list(), []);
    await fixture.stop(all);
    await fixture.stop(one);
  });

  test("an overlap with several entries names a path with its own owner, and counts only files", async () => {
    await using fixture = await SourceFixture.open();
    for (const name of ["b1", "b2", "c", "own"]) writeFileSync(fixture.path(`${name}.log`), "1\n");
    symlinkSync("nowhere", fixture.path("a-dangling.log"));
    symlinkSync("/dev/zero", fixture.path("zero.log"));
    mkdirSync(fixture.path("folder.log"));
    const owners = ["a-dangling.log", "b*.log", "c.log", "folder.log", "zero.log"].map(fixture.path, fixture);
    fixture.owners.setOrder([...owners, fixture.path("*.log")]);
    const all = fixture.start({ path: fixture.path("*.log") });
    const said = async () => {
      await fixture.step(all, 1000);
      return messagesOf(all.context.problems.list());
    };
    assert.deepEqual(await said(), [
      `Cannot ship ${fixture.path("b1.log")} and 1 more: the entry ${fixture.path("b*.log")} comes first and ships them; ` +
        "other earlier entries ship 1 more",
    ]);
    rmSync(fixture.path("b1.log"));
    rmSync(fixture.path("b2.log"));
    assert.deepEqual(await said(), [
      `Cannot ship ${fixture.path("c.log")}: the entry ${fixture.path("c.log")} comes first and ships it`,
    ]);
    rmSync(fixture.path("c.log"));
    assert.deepEqual(await said(), []);
    await fixture.stop(all);
  });

  test("checks at most a thousand overlapping paths, and reports that there are more", async () => {
    await using fixture = await SourceFixture.open();
    const names = Array.from({ length: OVERLAPS_CHECKED_MAX + 1 }, (_, n) => `n${10_000 + n}.log`);
    for (const name of names) writeFileSync(fixture.path(name), "");
    fixture.owners.setOrder([fixture.path("n*.log"), fixture.path("*.log")]);
    const all = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(all);
    const [said = ""] = messagesOf(all.context.problems.list());
    assert.match(
      said,
      /^Cannot ship .*\/n1\d+\.log and 999 more: .* \(only the first 1000 paths were checked\)$/,
    );
    await fixture.stop(all);
  });

  test("reports no overlap with an earlier entry whose file does not exist", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("{a,b}.log");
    fixture.owners.setOrder([fixture.path("a.log"), path]);
    const both = fixture.start({ path });
    await fixture.step(both);
    assert.deepEqual(both.context.problems.list(), []);
    await fixture.stop(both);
  });

  test("when the order changes, a file is handed over at its offset, and no line is sent twice", async () => {
    await using fixture = await SourceFixture.open({ autoAck: false });
    writeFileSync(fixture.path("a.log"), "1\n");
    const all = fixture.start({ path: fixture.path("*.log"), topic: "all" });
    await fixture.step(all);
    fixture.owners.setOrder([fixture.path("a.log"), fixture.path("*.log")]);
    const one = fixture.start({ path: fixture.path("a.log"), topic: "one" });
    writeFileSync(fixture.path("a.log"), "2\n", { flag: "a" });
    await fixture.step(one);
    assert.deepEqual(messagesOf(one.context.problems.list()), [
      `Cannot ship ${fixture.path("a.log")}: another entry ships the same file under another name`,
    ]);
    await fixture.step(all, 1000);
    fixture.sink.ackAll();
    await fixture.step(all, 1000);
    await fixture.step(one, 1000);
    assert.deepEqual(fixture.sink.lines("all"), ["1"]);
    assert.deepEqual(fixture.sink.lines("one"), ["2"]);
    assert.deepEqual(one.context.problems.list(), []);
    await fixture.stop(all);
    await fixture.stop(one);
  });

  test("a file with several links is shipped once", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n");
    linkSync(fixture.path("a.log"), fixture.path("b.log"));
    symlinkSync(fixture.path("a.log"), fixture.path("c.log"));
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("b.log"), "2\n", { flag: "a" });
    await fixture.run(running, 1500);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    assert.equal(running.source.openFiles, 1);
    await fixture.stop(running);
  });
});

test("an excluded rotated name stays with its log for the last search of a removed entry", () => {
  const owners = new PathOwners();
  owners.setOrder([{ path: "/l/*", excludePaths: ["/l/*.1"] }]);
  owners.setOrder([]);
  assert.deepEqual(
    ["/l/a.log", "/l/a.log.1"].map((path) => owners.ownerSeenBy("/l/*", path)),
    ["/l/*", undefined],
  );
});

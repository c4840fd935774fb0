import assert from "node:assert/strict";
import { appendFileSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SourceFixture } from "../../../../support/source-fixture.ts";
import { losses } from "./reported-bugs/tail-case.ts";

suite("TailSource", () => {
  test("poll() ships whole lines and holds an unfinished one", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "one\ntwo\r\nthr");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines(), ["one", "two"]);
    appendFileSync(fixture.path("a.log"), "ee\n\n");
    await fixture.step(running, 250);
    assert.deepEqual(fixture.sink.lines(), ["one", "two", "three", ""]);
    assert.deepEqual(
      fixture.sink.arrived.map((line) => line.offset),
      [0, 4, 9, 15],
    );
    await fixture.stop(running);
  });

  test("poll() keeps reading a renamed file, then starts its successor", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n2\n");
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    renameSync(fixture.path("a.log"), fixture.path("a.log.1"));
    appendFileSync(fixture.path("a.log.1"), "3\n4");
    writeFileSync(fixture.path("a.log"), "5\n");
    await fixture.run(running, 1500);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    await fixture.run(running, 3000);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4", "5"]);
    await fixture.stop(running);
  });

  test("poll() starts again from 0 under a new id after a truncation", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n2\n");
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    truncateSync(fixture.path("a.log"), 0);
    appendFileSync(fixture.path("a.log"), "3\n");
    await fixture.run(running, 750);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    assert.notEqual(fixture.sink.arrived[2]?.fileId, fixture.sink.arrived[1]?.fileId);
    await fixture.stop(running);
  });

  test("poll() reports no loss for the extra bytes of a longer file that replaces a shipped one", async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallOffsetMs = Date.now();
    writeFileSync(fixture.path("a.log"), "1\n".repeat(600));
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    // The fingerprint does not grow with the file, and the file is not shorter.
    writeFileSync(fixture.path("a.log"), "2\n".repeat(700));
    await fixture.run(running, 1500);
    assert.deepEqual(fixture.sink.lines(), [...Array(600).fill("1"), ...Array(700).fill("2")]);
    assert.deepEqual(losses(fixture), [[1200, "unknown", "rewritten in place"]]);
    await fixture.stop(running);
  });

  // Simulation seed 17389: the stream kept its id, and the bytes written after the truncation were reported as lost.
  test("poll() starts a new stream if a file is truncated within the bytes in flight, and has grown again", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n2\n3\n");
    const running = fixture.start({ path: fixture.path("a.log") });
    const look = async () => {
      fixture.clock.advance(1000);
      await running.source.poll();
    };
    fixture.sink.closeTopic("t");
    await look();
    const [file] = running.source.files;
    while (file?.stream.shipment?.deliveringSinceMs === undefined) await nextTurn();
    truncateSync(fixture.path("a.log"), 2);
    await look();
    appendFileSync(fixture.path("a.log"), "4\n5\n6\n");
    await look();
    fixture.sink.openTopic("t");
    await fixture.run(running, 5000);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "1", "4", "5", "6"]);
    assert.deepEqual(losses(fixture), [[6, "unknown", "truncated below what was read"]]);
    await fixture.stop(running);
  });

  // Simulation seed 355225278: the fingerprint covered only the one byte that the file had when it was found.
  test("poll() detects that a waiting file's content was replaced, even if it starts alike", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n");
    const running = fixture.start({ path: fixture.path("a.log") });
    const look = async () => {
      fixture.clock.advance(1000);
      await running.source.poll();
    };
    await fixture.step(running);
    fixture.sink.closeTopic("t");
    appendFileSync(fixture.path("a.log"), "2\n");
    renameSync(fixture.path("a.log"), fixture.path("a.log.1"));
    writeFileSync(fixture.path("a.log"), "c");
    await look();
    appendFileSync(fixture.path("a.log"), "4\n");
    await look();
    writeFileSync(fixture.path("a.log"), "c5\nc6\n");
    await look();
    fixture.sink.openTopic("t");
    await fixture.run(running, 5000);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "c5", "c6"]);
    const losses = fixture.logged.flatMap((line) => line.loss ?? []) as {
      from: number;
      to: number | "unknown";
    }[];
    assert.deepEqual(
      losses.map(({ from, to }) => [from, to]),
      [
        [0, 3],
        [3, "unknown"],
      ],
    );
    await fixture.stop(running);
  });
});

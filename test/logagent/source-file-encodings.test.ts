import assert from "node:assert/strict";
import { appendFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { entrySchema } from "../../conf/collect-config.ts";
import { messagesOf } from "../../conf/problems.ts";
import { SourceContext } from "../../logagent/inputs/file/context/source-context.ts";
import { LINGER_MS } from "../../logagent/inputs/file/held/rotation-times.ts";
import { TailSource } from "../../logagent/inputs/file/tail-source.ts";
import { type Running, SourceBed } from "../support/source-bed.ts";

const MARK = "\ufeff";
const ENCODERS: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-16 LE": (text) => Buffer.from(text, "utf16le"),
  "UTF-16 BE": (text) => Buffer.from(text, "utf16le").swap16(),
};

function start(bed: SourceBed, fields: Readonly<Record<string, unknown>> = {}): Running {
  const entry = entrySchema.parse({ path: bed.path("*.log"), topic: "t", ...fields });
  const context = new SourceContext(entry, bed.deps);
  bed.claims.add(entry.path);
  return { source: new TailSource(context), context };
}

async function nextLife(bed: SourceBed, running: Running): Promise<void> {
  await bed.checkpoints.persisted();
  await bed.stop(running);
  await bed.checkpoints.close();
  await bed.openCheckpoints();
}

const textsOf = (bed: SourceBed) => bed.sink.arrived.map(({ value }) => value.toString());
const problemsOf = ({ context }: Running) => messagesOf(context.problems.list());

suite("TailSource, for files with a byte order mark", () => {
  for (const [name, encode] of Object.entries(ENCODERS)) {
    for (const encoding of ["utf-8", "utf-16"]) {
      test(`reads ${name} right with "encoding": "${encoding}", also from the middle on`, async () => {
        await using bed = await SourceBed.open();
        const path = bed.path("a.log");
        writeFileSync(path, encode(`${MARK}one é\r\n漢字\n`));
        let running = start(bed, { encoding });
        await bed.step(running);
        await nextLife(bed, running);
        // More than the reader looks back at, so that the head is not among what it reads.
        const long = "x".repeat(5000);
        appendFileSync(path, encode(`${long}\n`));
        running = start(bed, { encoding });
        await bed.step(running);
        await nextLife(bed, running);
        appendFileSync(path, encode("two\n"));
        running = start(bed, { encoding });
        await bed.step(running, 2000);
        assert.deepEqual(textsOf(bed), ["one é", "漢字", long, "two"]);
        assert.equal(bed.sink.arrived[0]?.offset, 0);
        const [record] = bed.checkpoints.records();
        assert.equal(record?.offset, encode(`${MARK}one é\r\n漢字\n${long}\ntwo\n`).length);
        assert.deepEqual(problemsOf(running), []);
        await bed.stop(running);
      });
    }

    test(`knows the order of ${name} when it begins at the end`, async () => {
      await using bed = await SourceBed.open();
      const path = bed.path("a.log");
      writeFileSync(path, encode(`${MARK}${"old\n".repeat(3000)}`));
      const running = start(bed, { from: "end" });
      await bed.step(running);
      appendFileSync(path, encode("new\n"));
      await bed.step(running, 1000);
      assert.deepEqual(textsOf(bed), ["new"]);
      await bed.stop(running);
    });

    test(`holds a mark alone, and leaves it out of the first line and of that of the next file, in ${name}`, async () => {
      await using bed = await SourceBed.open();
      const path = bed.path("a.log");
      const running = start(bed, { partialLineTimeoutMs: 1000, multiline: { continuation: "^ " } });
      writeFileSync(path, encode(MARK));
      await bed.run(running, 3000);
      assert.deepEqual(textsOf(bed), []);
      appendFileSync(path, encode("one\n more\nx\n"));
      await bed.run(running, 3000);
      renameSync(path, `${path}.1`);
      writeFileSync(path, encode(`${MARK}two\n`));
      await bed.run(running, 9000);
      assert.deepEqual(textsOf(bed), ["one\n more", "x", "two"]);
      await bed.stop(running);
    });
  }

  test("ships nothing of a file that ended with its mark", async () => {
    await using bed = await SourceBed.open();
    const running = start(bed);
    writeFileSync(bed.path("a.log"), MARK);
    await bed.step(running);
    rmSync(bed.path("a.log"));
    await bed.run(running, 20_000);
    assert.deepEqual(textsOf(bed), []);
    assert.equal(running.context.totals.bytesLost, 0);
    assert.equal([...running.source.files][0]?.record.offset, 3);
    await bed.stop(running);
  });
});

suite("TailSource, for files that are read in a wrong encoding", () => {
  const encode = ENCODERS["UTF-16 BE"] as (text: string) => Buffer;

  test("says which encoding to set, once a file, and when that is over", async () => {
    await using bed = await SourceBed.open();
    const path = bed.path("a.log");
    const running = start(bed);
    writeFileSync(path, encode("one line\n"));
    await bed.run(running, 1000);
    appendFileSync(path, encode("another line\n".repeat(20)));
    await bed.run(running, 1000);
    const sentence = `Cannot read ${path} as utf-8: its text is in utf-16be, set "encoding": "utf-16be"`;
    assert.deepEqual(problemsOf(running), [sentence]);
    assert.equal(bed.logged.filter(({ problem }) => problem === sentence).length, 1);
    writeFileSync(path, "one line in UTF-8\n");
    await bed.run(running, 3000);
    assert.deepEqual(problemsOf(running), []);
    await bed.stop(running);
  });

  test("says it again in the next life, of a file that has grown no further than its head", async () => {
    await using bed = await SourceBed.open();
    writeFileSync(bed.path("a.log"), encode("line\n".repeat(2000)));
    const first = start(bed);
    await bed.step(first);
    await nextLife(bed, first);
    appendFileSync(bed.path("a.log"), encode("line\n"));
    const second = start(bed, { encoding: "utf-16" });
    await bed.step(second, 1000);
    assert.match(problemsOf(second).join(), /as utf-16le: its text is in utf-16be/);
    await bed.stop(second);
  });
});

test("TailSource clears the encoding problem of a file that is deleted", async () => {
  await using bed = await SourceBed.open();
  writeFileSync(bed.path("a.log"), Buffer.from("some text in another encoding\n".repeat(20), "utf16le"));
  const running = start(bed);
  await bed.run(running, 15_000);
  assert.match(messagesOf(running.context.problems.list()).join(), /its text is in/);
  rmSync(bed.path("a.log"));
  await bed.run(running, LINGER_MS + 15_000);
  assert.deepEqual(running.context.problems.list(), []);
  await bed.stop(running);
});

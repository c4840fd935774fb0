import assert from "node:assert/strict";
import { appendFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { entrySchema } from "../../../../../conf/collect/entry.ts";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { LINGER_MS } from "../../../../../logagent/inputs/file/reader/tailer.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const MARK = "\ufeff";
const ENCODERS: Readonly<Record<string, (text: string) => Buffer>> = {
  "UTF-8": (text) => Buffer.from(text),
  "UTF-16 LE": (text) => Buffer.from(text, "utf16le"),
  "UTF-16 BE": (text) => Buffer.from(text, "utf16le").swap16(),
};

function start(fixture: SourceFixture, fields: Readonly<Record<string, unknown>> = {}): Running {
  const entry = entrySchema.parse({ path: fixture.path("*.log"), topic: "t", ...fields });
  const context = new SourceContext(entry, fixture.deps);
  fixture.owners.add(entry.path);
  return { source: new TailSource(context), context };
}

async function nextLife(fixture: SourceFixture, running: Running): Promise<void> {
  await fixture.checkpoints.persisted();
  await fixture.stop(running);
  await fixture.checkpoints.close();
  await fixture.openCheckpoints();
}

const textsOf = (fixture: SourceFixture) => fixture.sink.arrived.map(({ value }) => value.toString());
const problemsOf = ({ context }: Running) => messagesOf(context.problems.list());

suite("TailSource with files that have a byte order mark", () => {
  for (const [name, encode] of Object.entries(ENCODERS)) {
    for (const encoding of ["utf-8", "utf-16"]) {
      test(`decodes ${name} with "encoding": "${encoding}", also when it resumes in the middle`, async () => {
        await using fixture = await SourceFixture.open();
        const path = fixture.path("a.log");
        writeFileSync(path, encode(`${MARK}one é\r\n漢字\n`));
        let running = start(fixture, { encoding });
        await fixture.step(running);
        await nextLife(fixture, running);
        // More than the reader rereads, so that it does not see the start of the file.
        const long = "x".repeat(5000);
        appendFileSync(path, encode(`${long}\n`));
        running = start(fixture, { encoding });
        await fixture.step(running);
        await nextLife(fixture, running);
        appendFileSync(path, encode("two\n"));
        running = start(fixture, { encoding });
        await fixture.step(running, 2000);
        assert.deepEqual(textsOf(fixture), ["one é", "漢字", long, "two"]);
        assert.equal(fixture.sink.arrived[0]?.offset, 0);
        const [record] = fixture.checkpoints.all();
        assert.equal(record?.offset, encode(`${MARK}one é\r\n漢字\n${long}\ntwo\n`).length);
        assert.deepEqual(problemsOf(running), []);
        await fixture.stop(running);
      });
    }

    test(`detects the byte order of ${name} when it starts at the end`, async () => {
      await using fixture = await SourceFixture.open();
      const path = fixture.path("a.log");
      writeFileSync(path, encode(`${MARK}${"old\n".repeat(3000)}`));
      const running = start(fixture, { from: "end" });
      await fixture.step(running);
      appendFileSync(path, encode("new\n"));
      await fixture.step(running, 1000);
      assert.deepEqual(textsOf(fixture), ["new"]);
      await fixture.stop(running);
    });

    test(`waits after a lone BOM, and strips the BOM from the first line of each file, in ${name}`, async () => {
      await using fixture = await SourceFixture.open();
      const path = fixture.path("a.log");
      const running = start(fixture, { partialLineTimeoutMs: 1000, multiline: { continuation: "^ " } });
      writeFileSync(path, encode(MARK));
      await fixture.run(running, 3000);
      assert.deepEqual(textsOf(fixture), []);
      appendFileSync(path, encode("one\n more\nx\n"));
      await fixture.run(running, 3000);
      renameSync(path, `${path}.1`);
      writeFileSync(path, encode(`${MARK}two\n`));
      await fixture.run(running, 9000);
      assert.deepEqual(textsOf(fixture), ["one\n more", "x", "two"]);
      await fixture.stop(running);
    });
  }

  test("ships nothing from a file that has only a BOM", async () => {
    await using fixture = await SourceFixture.open();
    const running = start(fixture);
    writeFileSync(fixture.path("a.log"), MARK);
    await fixture.step(running);
    rmSync(fixture.path("a.log"));
    await fixture.run(running, 20_000);
    assert.deepEqual(textsOf(fixture), []);
    assert.equal(running.context.totals.bytesLost, 0);
    assert.equal([...running.source.files][0]?.checkpoint.offset, 3);
    await fixture.stop(running);
  });
});

suite("TailSource with files that are read in the wrong encoding", () => {
  const encode = ENCODERS["UTF-16 BE"] as (text: string) => Buffer;

  test("reports which encoding to set, once per file, and clears the problem afterwards", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("a.log");
    const running = start(fixture);
    writeFileSync(path, encode("one line\n"));
    await fixture.run(running, 1000);
    appendFileSync(path, encode("another line\n".repeat(20)));
    await fixture.run(running, 1000);
    const sentence = `Cannot read ${path} as utf-8: its text is in utf-16be, so set "encoding": "utf-16be"`;
    assert.deepEqual(problemsOf(running), [sentence]);
    assert.equal(fixture.logged.filter(({ problem }) => problem === sentence).length, 1);
    writeFileSync(path, "one line in UTF-8\n");
    await fixture.run(running, 3000);
    assert.deepEqual(problemsOf(running), []);
    await fixture.stop(running);
  });

  test("reports it again after a restart, for a file no longer than its fingerprint", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), encode("line\n".repeat(2000)));
    const first = start(fixture);
    await fixture.step(first);
    await nextLife(fixture, first);
    appendFileSync(fixture.path("a.log"), encode("line\n"));
    const second = start(fixture, { encoding: "utf-16" });
    await fixture.step(second, 1000);
    assert.match(problemsOf(second).join(), /as utf-16le: its text is in utf-16be/);
    await fixture.stop(second);
  });
});

test("TailSource clears the encoding problem of a file that is deleted", async () => {
  await using fixture = await SourceFixture.open();
  writeFileSync(fixture.path("a.log"), Buffer.from("some text in another encoding\n".repeat(20), "utf16le"));
  const running = start(fixture);
  await fixture.run(running, 15_000);
  assert.match(messagesOf(running.context.problems.list()).join(), /its text is in/);
  rmSync(fixture.path("a.log"));
  await fixture.run(running, LINGER_MS + 15_000);
  assert.deepEqual(running.context.problems.list(), []);
  await fixture.stop(running);
});

test("TailSource reports a log of Docker's local driver instead of shipping it, until the file has text", async () => {
  await using fixture = await SourceFixture.open();
  writeFileSync(fixture.path("a.log"), "\0\0\0\x0e\n\x06stderr\x10\x01\x1a\x02up\0\0\0\x0e".repeat(9));
  writeFileSync(fixture.path("b.log"), "text\n");
  const running = start(fixture, { container: "auto" });
  const codes = () => running.context.problems.list().map(({ code }) => code);
  await fixture.run(running, 6000);
  assert.deepEqual([textsOf(fixture), codes()], [["text"], ["docker-local-driver"]]);
  writeFileSync(fixture.path("a.log"), "more\n");
  await fixture.run(running, 6000);
  assert.deepEqual([textsOf(fixture), codes()], [["text", "more"], []]);
  await fixture.stop(running);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { unsupportedValue } from "../../../../conf/collect/entry.ts";
import { host } from "../../../integration/logagent/standalone-host.ts";
import { type Fields, TestJournal } from "../../../support/journal.ts";
import { journalFixture, soon } from "./journal-fixture.ts";

const multiline = { continuation: "^ " };
const writer = (fields: Fields) => (MESSAGE: string) => ({ MESSAGE, ...fields });
const a = writer({ _STREAM_ID: "a", _PID: "10" });
const b = writer({ _STREAM_ID: "b", _PID: "10" });

test("joins the lines of each stream and process, and ships the last records without a new journalctl", async (t) => {
  const { journal, start, later } = journalFixture(t);
  const others = [
    { _STREAM_ID: "a", _PID: "11" },
    { _PID: "12" },
    { CONTAINER_ID: "c", PRIORITY: "6" },
    { CONTAINER_ID: "c", PRIORITY: "3" },
  ];
  const writers = [a, b, ...others.map(writer)];
  journal.write([a("first"), ...["", " at "].flatMap((text) => writers.map((write, i) => write(text + i)))]);
  const { sink, ships, hasReadAll } = start({ multiline });
  await ships(["first"]);
  const followers = journal.followers();
  await later(() => assert.deepEqual(sink.lines(), ["first", ...writers.map((_, i) => `${i}\n at ${i}`)]));
  await hasReadAll();
  assert.deepEqual(journal.followers(), followers);
});

test("the watermark waits for a held line", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write([a("A"), a("B")]);
  const { task, ships, sink } = start({ multiline });
  await ships(["A"]);
  const barrier = { wallMs: 0, monotonicMs: 0, isUrgent: false };
  await soon(() => assert.equal(task.watermark?.(barrier).scanned, barrier));
  assert.equal(task.watermark?.(barrier).lags.length, 1);
  await later(() => assert.deepEqual(task.watermark?.(barrier).lags, []));
  assert.deepEqual(sink.lines(), ["A", "B"]);
});

test("a restart neither loses held lines nor repeats the shipped lines among them", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([a("A"), b("B"), a(" a1"), b(" b1"), a("C")]);
  const first = start({ multiline });
  await first.ships(["A\n a1"]);
  await first.stop();
  journal.write([b(" b2"), a(" c1"), a("D"), b("E")]);
  await start({ multiline }).ships(["B\n b1\n b2", "C\n c1"]);
});

test("records that were not acknowledged are sent again whole", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([a("A"), b("B"), a(" a1"), a("C")]);
  const first = start({ multiline }, { autoAck: false });
  await first.ships(["A\n a1"]);
  await first.stop();
  await start({ multiline }).ships(["A\n a1"]);
});

test("filters and redaction reach across a limit, a timeout and a restart", async (t) => {
  const { journal, start } = journalFixture(t);
  const entry = {
    multiline: { ...multiline, maxLines: 2 },
    exclude: ["^DEBUG"],
    redact: [{ pattern: "key:\\s+(?P<v>\\w+)", group: "v" }],
  };
  journal.write(["DEBUG", " 1", " 2", " 3", " 4", "A key:"].map(a));
  journal.timeUs += 3_000_000;
  journal.write([" late", "B", " key:", " cut"].map(a));
  const first = start(entry);
  // A match that is still open at the end of a record is masked from its start.
  await first.ships(["A ***", " ***", "B\n ***"]);
  await first.stop();
  journal.write([a("C")]);
  await start(entry).ships(["B\n ***", " ***"]);
});

test("a record that a timeout ends is parsed and masked like any other", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write([a("user=ann token=madeup"), b("user=tok")]);
  const { sink } = start({
    multiline,
    parse: { preset: "logfmt" },
    redact: [{ pattern: "made\\w+$" }, { pattern: "token:\\s+\\w+" }],
  });
  await later(() => assert.equal(sink.lines().length, 2));
  assert.match(sink.lines().join(), /"token":"\*\*\*".*"user":"tok"/);
});

test("presets join traces whose empty lines journald has dropped", async (t) => {
  const traceback = [
    "Traceback (most recent call last):",
    '  File "a.py", line 1, in <module>',
    "KeyError: 1",
  ];
  const goroutine = ["goroutine 1 [running]:", "main.main()", "\t/srv/main.go:5 +0x18"];
  for (const [preset, lines] of Object.entries({
    python: [
      ...traceback,
      "During handling of the above exception, another exception occurred:",
      ...traceback,
    ],
    go: ["panic: stuck", ...goroutine, ...goroutine],
  })) {
    const { journal, start } = journalFixture(t);
    journal.write([...lines, "2026-03-04 10:04:06 INFO next"].map(a));
    await start({ multiline: { preset } }).ships([lines.join("\n")]);
  }
});

test("run --once ships a held record without waiting for its timeout, and only once", async () => {
  const journal = new TestJournal();
  const { configure, command, shipped } = host();
  configure({
    allow: [`${journal.folder}/**`],
    collect: [
      {
        journal: { directory: journal.folder },
        topic: "j",
        multiline: { ...multiline, timeoutMs: 3_600_000 },
      },
    ],
  });
  for (const entries of [[a("A"), b("B"), { ...a(" a"), _LINE_BREAK: "line-max" }, a("1")], [b("C")]]) {
    journal.write(entries);
    const { code, stderr } = await command("run", "--once");
    assert.equal(code, 0, stderr);
  }
  assert.equal(shipped("j"), "A\n a1\nB\nC\n");
});

test("unsupportedValue() names the option for an agent that knows it only for files", () => {
  const knownFields = ["journal", "multiline"];
  assert.match(unsupportedValue({ journal: {}, multiline }, { knownFields }) ?? "", /multiline/);
  assert.equal(
    unsupportedValue({ journal: {}, multiline }, { knownFields, features: ["journal-multiline"] }),
    undefined,
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { host } from "../../../integration/logagent/standalone-host.ts";
import { type Fields, TestJournal } from "../../../support/journal.ts";
import { eventually } from "../../../support/process.ts";
import { journalFixture } from "./journal-fixture.ts";

const redact = [{ pattern: "key=\\w+" }];
const last = (MESSAGE: string, more?: Fields) => ({ MESSAGE, CONTAINER_ID: "a", PRIORITY: "6", ...more });
const piece = (text: string, more?: Fields) => last(text, { CONTAINER_PARTIAL_MESSAGE: "true", ...more });
const docker = (ordinal: number) => ({ CONTAINER_ID: "b", CONTAINER_PARTIAL_ORDINAL: `${ordinal}` });

test("joins the pieces of each container and stream", async (t) => {
  const { journal, start } = journalFixture(t);
  const stderr = { PRIORITY: "3" };
  journal.write([
    piece("a"),
    piece("b", stderr),
    piece("c", docker(1)),
    "other",
    piece("1"),
    last("2", stderr),
    last("3", docker(2)),
    last("1"),
    last("whole"),
  ]);
  await start().ships(["a11", "b2", "c3", "other", "whole"]);
});

test("removes Podman's line terminator, also if it is split, and no other message's", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([last("a\n"), last("b\r\n"), piece("c\r"), last("\n"), "native\n"]);
  await start().ships(["a", "b", "c", "native\n"]);
});

test("joins a line whose first piece has the priority of its prefix, as conmon 2.2 writes it", async (t) => {
  const { journal, start } = journalFixture(t);
  const text = (letter: string) => letter.repeat(8189);
  journal.write([
    piece(text("a"), { PRIORITY: "3" }),
    piece("1"),
    last("stderr\n", { PRIORITY: "3" }),
    last("2\n"),
    piece(text("b"), { PRIORITY: "7" }),
    last("rest of a debug line\n", { PRIORITY: "3" }),
    piece(text("c"), { PRIORITY: "4" }),
    piece(text("d"), { PRIORITY: "4" }),
    last("3\n"),
    last("4\n", { PRIORITY: "3" }),
  ]);
  await start({ journal: { priority: "warning" } }).ships([
    `${text("a")}12`,
    "stderr",
    `${text("c")}3`,
    `${text("d")}4`,
  ]);
});

const STDERR = { PRIORITY: "3" };
/** A first piece of conmon, which is 3 bytes shorter if it had a prefix. */
const padded = (end: string, length = 8189) => end.padStart(length, ".");

test("with redact, masks each entry that may be the rest of a prefixed line", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([
    piece(padded("key=op"), { PRIORITY: "4" }),
    last("[stderr] key=own\n", STDERR),
    last("[stderr with the prefix of stdout]\n"),
    last("ening end\n"),
  ]);
  journal.timeUs += 2_000_000;
  journal.write([last("later\n"), last("later\n", STDERR)]);
  await start({ redact }).ships([
    padded("key=op").replace("key=op", "***"),
    "[stderr] ***",
    "[stderr with the prefix of stdout]",
    "*** end",
    "later",
    "later",
  ]);
});

test("with redact, the rest of a prefixed line exposes no dropped field, and JSON lines around it stay whole", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([
    piece('{"pin":"'.padEnd(8189, "."), { PRIORITY: "4" }),
    last('{"a":"other key=hunter2","pin":"hunter2"}\n', STDERR),
    last('hunter2"}\n'),
    last('{"a":"whole"}\n'),
  ]);
  const { sink } = start({ redact, parse: { preset: "json" }, dropFields: ["pin"] });
  await eventually(() => assert.match(sink.lines().join(), /"a":"other .*"a":"whole"/));
  assert.doesNotMatch(sink.lines().join(), /hunter2/);
});

test("with redact, no order of two pipes' pieces leaks a secret or loses a line", async (t) => {
  const { journal, start } = journalFixture(t);
  const orders = (a: readonly Fields[], b: readonly Fields[]): Fields[][] => {
    if (a.length === 0 || b.length === 0) return [[...a, ...b]];
    return [
      ...orders(a.slice(1), b).map((rest) => [...a.slice(0, 1), ...rest]),
      ...orders(a, b.slice(1)).map((rest) => [...b.slice(0, 1), ...rest]),
    ];
  };
  const stdout = [piece(padded(" key=Z"), STDERR), piece("Z".repeat(8192)), last("Z out\n")];
  const stderrs = [
    [piece(padded(" key=")), last("ZZ err\n", STDERR), last("- key=Z\n")],
    [last("-\n", { PRIORITY: "5" }), piece(padded(" key=Z", 8192), STDERR), last("Z err\n", STDERR)],
  ];
  const all = stderrs.flatMap((stderr) => orders(stdout, stderr));
  const entries = all.flatMap((order, index) => order.map((one) => ({ ...one, CONTAINER_ID: `${index}` })));
  journal.write(entries);
  const { sink } = start({ redact });
  await eventually(() => assert.equal(sink.lines().length, entries.length));
  assert.doesNotMatch(sink.lines().join(), /Z/);
  assert.equal(sink.lines().filter((line) => / (?:out|err)$/.test(line)).length, 2 * all.length);
});

test("with redact, a prefixed line that is not selected swallows no other, and a restart exposes no rest", async (t) => {
  const { journal, start } = journalFixture(t);
  const entry = { redact, journal: { priority: "info" } };
  journal.write([piece(padded("key=op"), { PRIORITY: "7" }), last("[error]\n", STDERR)]);
  const first = start(entry);
  await first.ships(["[error]"]);
  await first.stop();
  journal.write([last("ening\n"), last("whole\n")]);
  await start(entry).ships(["***", "whole"]);
});

test("masks a piece that is late, or that follows a missing one", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([piece("a ", docker(1)), last("ening", docker(3)), piece("b key=op")]);
  journal.timeUs += 6_000_000;
  journal.write([last("ening end")]);
  await start({ redact }).ships(["a ", "***", "b ***", "*** end"]);
});

test("joins a line across a restart, and ships one whose end never comes", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write(["before", piece("a"), "other"]);
  const first = start();
  await first.ships(["before"]);
  await first.stop();
  journal.write([last("b"), piece("c")]);
  const { ships, sink } = start();
  await ships(["ab", "other"]);
  await later(() => assert.deepEqual(sink.lines(), ["ab", "other", "c"]));
});

test("run --once ships an unfinished line, and the next run masks its rest", async () => {
  const journal = new TestJournal();
  const { configure, command, shipped } = host();
  configure({
    allow: [`${journal.folder}/**`],
    collect: [{ journal: { directory: journal.folder }, topic: "j", redact }],
  });
  for (const entries of [
    [piece("a key=op"), "other"],
    [last("ening"), last("whole")],
  ]) {
    journal.write(entries);
    const { code, stderr } = await command("run", "--once");
    assert.equal(code, 0, stderr);
  }
  assert.equal(shipped("j"), "a ***\nother\n***\nwhole\n");
});

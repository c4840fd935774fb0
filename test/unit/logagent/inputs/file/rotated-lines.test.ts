import assert from "node:assert/strict";
import { appendFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { RecordReader } from "../../../../../logagent/history/read-records.ts";
import { listCandidates, openStored } from "../../../../../logagent/history/stored-files.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const TIME = "2030-01-02T03:04:05Z";
const FORMATS = {
  cri: (text: string, stream = "stdout") =>
    `${TIME} ${stream} ${text.endsWith("\n") ? `F ${text}` : `P ${text}\n`}`,
  docker: (log: string, stream = "stdout") => `${JSON.stringify({ log, stream, time: TIME })}\n`,
};

function start(fixture: SourceFixture, more: object = {}): Running {
  const entry = {
    path: fixture.path("0.log"),
    container: "auto",
    redact: [{ pattern: "key=\\w+" }],
    ...more,
  };
  return fixture.start(entry as Parameters<SourceFixture["start"]>[0]);
}

async function shipRotation(
  fixture: SourceFixture,
  older: string,
  newer: string,
  more: object = {},
): Promise<Running> {
  const file = fixture.path("0.log");
  writeFileSync(file, older);
  const running = start(fixture, more);
  await fixture.step(running);
  renameSync(file, `${file}.1`);
  writeFileSync(file, newer);
  await fixture.run(running, 10_000);
  return running;
}

/** The records that a replay or `verify` finds, oldest file first. */
async function storedLines({ source }: Running): Promise<string[]> {
  const options = { signal: new AbortController().signal };
  const candidates = await listCandidates(source.streams.context, () => true, options);
  const lines: string[] = [];
  for (const candidate of candidates.toSorted((a, b) => b.path.localeCompare(a.path))) {
    using file = await openStored(candidate, options);
    assert.ok(file);
    for await (const { spans } of new RecordReader(file).runs(
      { from: 0, to: file.size, linesMax: 1 },
      options,
    ))
      for (let i = 0; i < spans.count; i++)
        lines.push(spans.bytes.toString("utf8", spans.starts[i], spans.ends[i]));
  }
  return lines;
}

for (const [format, row] of Object.entries(FORMATS)) {
  test(`joins the lines of both streams across a rotation, live and from stored files (${format})`, async () => {
    await using fixture = await SourceFixture.open();
    const between = Array.from({ length: 20 }, (_, i) => `${i}`);
    const older = [
      row("a key=op"),
      ...between.map((line) => row(`${line}\n`, "stderr")),
      row("b ", "stderr"),
    ];
    const newer = [row("en"), row("end\n", "stderr"), row("c\n", "stderr"), row("ing end\n"), row("d\n")];
    const running = await shipRotation(fixture, older.join(""), newer.join(""));
    const expected = ["a *** end", ...between, "b end", "c", "d"];
    assert.deepEqual(fixture.sink.lines(), expected);
    assert.ok(fixture.sink.arrived.every(({ part }) => part === undefined));
    assert.deepEqual(await storedLines(running), expected);
    rmSync(fixture.path("0.log"));
    await assert.rejects(storedLines(running), { code: "EUNREADABLE" });
    await fixture.stop(running);
  });

  test(`ships a late second half as a masked second part (${format})`, async () => {
    await using fixture = await SourceFixture.open();
    const running = await shipRotation(fixture, row("a key=op"), row("b\n", "stderr"));
    assert.deepEqual(fixture.sink.lines(), ["a ***", "b"]);
    appendFileSync(fixture.path("0.log"), row("ening end\n") + row("c\n"));
    await fixture.run(running, 5_000);
    assert.deepEqual(fixture.sink.lines().slice(2), ["*** end", "c"]);
    assert.deepEqual(
      fixture.sink.arrived.map(({ part }) => part?.part),
      [1, undefined, 2, undefined],
    );
    assert.deepEqual(await storedLines(running), ["a ***", "b", "***", "c"]);
    await fixture.stop(running);
  });

  test(`splits an overlong line at the rotation (${format})`, async () => {
    await using fixture = await SourceFixture.open();
    const long = "-".repeat(700);
    const running = await shipRotation(fixture, row(`${long}key=op`), row(`ening${long}\n`), {
      maxLineBytes: 1024,
    });
    assert.deepEqual(fixture.sink.lines(), [`${long}***`, `***${long}`]);
    await fixture.stop(running);
  });

  for (const option of ["include", "exclude"])
    test(`${option} decides once for lines that can't be joined across a rotation (${format})`, async () => {
      await using fixture = await SourceFixture.open();
      const first = "x".repeat(900);
      const second = `MARK${"y".repeat(300)}`;
      const older = row(first) + row("MA", "stderr");
      const newer = row("RK\n", "stderr") + row(`${second}\n`) + row("next\n");
      const running = await shipRotation(fixture, older, newer, {
        redact: [],
        maxLineBytes: 1024,
        [option]: ["MARK"],
      });
      const expected = option === "include" ? [first, "MA", "RK", second] : ["next"];
      assert.deepEqual(fixture.sink.lines(), expected);
      assert.deepEqual(await storedLines(running), expected);
      await fixture.stop(running);
    });

  test(`masks the second half in a stored file that was never shipped (${format})`, async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("0.log.1"), row("a key=op"));
    writeFileSync(fixture.path("0.log"), row("ening\n") + row("b\n"));
    const running = start(fixture, { from: "end" });
    await fixture.step(running);
    assert.deepEqual(await storedLines(running), ["a ***", "***", "b"]);
    await fixture.stop(running);
  });

  test(`masks the second half of a line that was rotated before the first start (${format})`, async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("0.log.1"), row("a key=op"));
    writeFileSync(fixture.path("0.log"), row("ening\n") + row("b\n"));
    const running = start(fixture);
    await fixture.run(running, 5_000);
    assert.deepEqual(fixture.sink.lines(), ["***", "b"]);
    await fixture.stop(running);
  });
}

for (const rule of [
  { exclude: ["password"] },
  { parse: { preset: "json" }, dropFields: ["password"] },
  { parse: { preset: "json" }, keepFields: ["level"] },
])
  for (const from of ["start", "end"])
    test(`${Object.keys(rule).at(-1)} masks the rest of a line that was rotated before the first start (from ${from})`, async () => {
      await using fixture = await SourceFixture.open();
      writeFileSync(fixture.path("0.log.1"), FORMATS.cri('{"password":"op'));
      writeFileSync(fixture.path("0.log"), FORMATS.cri('SECRET"}\n') + FORMATS.cri('{"level":"info"}\n'));
      const running = start(fixture, { redact: [], ...rule, ...(from === "end" && { from }) });
      await fixture.run(running, 5_000);
      const lines = from === "end" ? await storedLines(running) : fixture.sink.lines();
      assert.doesNotMatch(lines.join(), /SECRET/);
      assert.match(lines.at(-2) ?? "", /\*\*\*/);
      assert.match(lines.at(-1) ?? "", /info/);
      await fixture.stop(running);
    });

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { FOLLOWING_BYTES } from "../../../../../logagent/pipeline/container/rotated-lines.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const TIME = "2027-01-01T00:00:00.000Z";
const ROWS = {
  cri: (text: string, stream = "stderr") => `${TIME} ${stream} F ${text}\n`,
  docker: (text: string, stream = "stderr") =>
    `${JSON.stringify({ log: `${text}\n`, stream, time: TIME })}\n`,
};
const REDACT = { redact: [{ pattern: "password=\\S+", replacement: "***" }] };
const WHOLE_LINES = [
  '{"level":"info"}',
  "2027-01-01 00:00:00,123 INFO started",
  "[2027-01-01T00:00:00Z] started",
  "time=2027-01-01T00:00:00Z msg=started",
  "I0101 00:00:00.000000 1 main.go:1] started",
  "Jan  1 00:00:00 web1 app: started",
  '10.0.0.1 - - [01/Jan/2027:00:00:00 +0000] "GET / HTTP/1.1" 200 1',
  "INFO:root:started",
  "panic: nil pointer",
];
const RESTS = ["ter2 user=ann", '{"key":"ter2"},"user":"ann"}', '2027-01-01T00:00:00Z","key":"ter2"}'];

/** What is shipped of `rows`, which replace the content of a container's log. */
async function shippedAfterTruncation(container: keyof typeof ROWS, rules: object, rows: string, idleMs = 0) {
  await using fixture = await SourceFixture.open();
  fixture.clock.wallOffsetMs = Date.now() + idleMs;
  const path = fixture.path("app.log");
  appendFileSync(path, ROWS[container]('{"first":true}', "stdout"));
  const running = fixture.start({ path, container, ...rules });
  await fixture.run(running, 500);
  writeFileSync(path, rows);
  await fixture.run(running, 2_000);
  await fixture.stop(running);
  return fixture.sink.lines().slice(1);
}

for (const container of ["cri", "docker"] as const)
  suite(`after a loss in a ${container} log`, () => {
    const row = ROWS[container];

    test("only the first line of a stream is masked", async () => {
      for (const rest of RESTS)
        assert.deepEqual(await shippedAfterTruncation(container, REDACT, row(rest) + row("next")), [
          "***",
          "next",
        ]);
    });

    test("the idle rule does not unmask that line", async () => {
      assert.deepEqual(await shippedAfterTruncation(container, REDACT, row("ter2"), 86_400_000), ["***"]);
    });

    test("a rest that looks like a whole line is masked", async () => {
      for (const line of WHOLE_LINES)
        assert.deepEqual(await shippedAfterTruncation(container, REDACT, row(line)), ["***"]);
    });

    test("the rest of a line has no field that the rules remove", async () => {
      const rules = { parse: { preset: "json" }, dropFields: ["key"] };
      const shipped = await shippedAfterTruncation(container, rules, row('ter2"}'));
      assert.equal(shipped.length, 1);
      assert.doesNotMatch(`${shipped}`, /ter2/);
    });

    test("nothing is masked without rules", async () => {
      assert.deepEqual(await shippedAfterTruncation(container, {}, row("text")), ["text"]);
    });

    test("a rest is masked however late it comes", async () => {
      const others = row(`${TIME} ${"x".repeat(8_192)}`, "stdout").repeat(FOLLOWING_BYTES / 8_192);
      assert.equal((await shippedAfterTruncation(container, REDACT, others + row("text"))).at(-1), "***");
    });
  });

test("the rest of a line is masked if its first row is damaged in the disk buffer", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 1024 ** 2 });
  const entry = { path: fixture.path("app.log"), container: "cri", ...REDACT } as const;
  const filler = ROWS.cri(`${TIME} ${"x".repeat(10_000)}`, "stdout");
  const firstRow = `${TIME} stderr P ${"y".repeat(16_000)} password=hun\n`;
  writeFileSync(entry.path, "");
  const first = fixture.start(entry);
  await fixture.run(first, 500);
  appendFileSync(entry.path, filler + firstRow + ROWS.cri("ter2") + filler);
  rmSync(entry.path);
  await fixture.stop(first);
  const { buffer } = fixture.registry;
  await fixture.registry.shutDown();
  await fixture.checkpoints.close();
  const [name = ""] = buffer.copies.all.keys();
  const copy = join(buffer.copies.path, name);
  writeFileSync(copy, readFileSync(copy).fill("z", 18_000, 18_010));
  await fixture.openCheckpoints();

  const second = fixture.start(entry);
  await fixture.run(second, 5_000);
  await fixture.stop(second);
  assert.deepEqual(
    fixture.sink.lines().filter((line) => !line.startsWith(TIME)),
    ["***", "***"],
  );
});

const FIRST_HALF = `${JSON.stringify({ log: "password=hun", stream: "stderr", time: TIME })}\n`;
for (const [name, archive, first] of [
  ["ends in the middle of a line", gzipSync(FIRST_HALF), "***"],
  ["is damaged", gzipSync(FIRST_HALF).subarray(0, 30), "***"],
  ["ends with a whole line", gzipSync(ROWS.docker("whole")), "ter2"],
] as const)
  test(`a new entry's first line is ${first} if the archive before it ${name}`, async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("app.log");
    writeFileSync(`${path}.1.gz`, archive);
    utimesSync(`${path}.1.gz`, 1_000, 1_000);
    writeFileSync(path, ROWS.docker("ter2") + ROWS.docker("next"));
    const running = fixture.start({ path, container: "docker", ...REDACT });
    await fixture.run(running, 2_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), [first, "next"]);
  });

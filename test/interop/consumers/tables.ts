import assert from "node:assert/strict";
import os from "node:os";
import { before, suite, test } from "node:test";
import { ensurePythonPackages, pythonOf } from "../../support/deps/language-packages.js";
import type { ConsumedRecord } from "../../support/kafka/consume.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { assertSameLines, asText, fileOf, joined, LINES, printed } from "./lines.ts";
import { FLINK, here, ONLY_ONCE, outputOf, type Program, ZSTD_FLINK } from "./programs.ts";
import { pointedAt, snippet } from "./snippets.ts";
import { LONG_WAIT, ship, shipWithRepeats, type Topic, type TopicWithRepeats } from "./topics.ts";

type Row = Readonly<Record<"pos" | "time" | "host" | "part" | "line", string>>;

suite("after a log rotation and an agent kill", () => {
  let topic: TopicWithRepeats;
  before(async () => {
    topic = await shipWithRepeats({ format: "json" });
  });

  test("ClickHouse drops the duplicates and keeps every line", async (t) => {
    t.diagnostic(`${topic.records.length} records, ${topic.records.length - topic.firsts.length} repeats`);
    const rows = await clickHouseRows(topic);
    assertSameLines(linesOf(rows), topic.written);
    assert.equal(rows[0]?.time, "2026-03-04 04:06:07.123456000");
    assert.equal(rows[0]?.host, os.hostname());
  });

  test("Flink drops the duplicates and keeps every line", () => assertFlinkReads(FLINK, topic, topic.firsts));

  test("the Python snippet drops the duplicates and keeps every line", async () => {
    assertSameLines(await outputOf(ONLY_ONCE, topic, topic.firsts.length), printed(topic.firsts));
  });
});

test("ClickHouse reads zstd, and keeps all digits of a jsonField", async () => {
  const rows = await clickHouseRows(await ship([{ format: "json", jsonField: "data", compression: "zstd" }]));
  assertSameLines(linesOf(rows), asText(fileOf(LINES)));
});

test("Flink reads zstd with the documented jar", async () => {
  const topic = await ship([{ format: "json", compression: "zstd" }]);
  await assertFlinkReads(ZSTD_FLINK, topic, topic.records);
});

/** The result of the documented query, in topic order. */
async function clickHouseRows(topic: Topic): Promise<Row[]> {
  const order = topic.records.map(({ headers }) => headers.pos);
  const { code, stdout, stderr } = await run(
    pythonOf(here("clickhouse")),
    ["-S", here("clickhouse/fill.py"), `${order.at(-1)}`],
    {
      ...LONG_WAIT,
      cwd: temporaryFolder("clickhouse"),
      env: { PYTHONPATH: await ensurePythonPackages(here("clickhouse")) },
      stdin: pointedAt(snippet("ClickHouse"), topic),
    },
  );
  assert.equal(code, 0, stderr);
  const rows = stdout
    .trimEnd()
    .split("\n")
    .map((row) => JSON.parse(row) as Row);
  return rows.sort((a, b) => order.indexOf(a.pos) - order.indexOf(b.pos));
}

function linesOf(rows: readonly Row[]): Buffer {
  return joined(rows.map(({ line, part }) => ({ text: line, part })));
}

async function assertFlinkReads(
  flink: Program,
  topic: Topic,
  records: readonly ConsumedRecord[],
): Promise<void> {
  const lines = records.map(
    ({ headers, value }) => `${headers.pos} ${(JSON.parse(value.toString()) as Row).line}`,
  );
  assertSameLines(await outputOf(flink, topic, lines.length), fileOf(lines));
}

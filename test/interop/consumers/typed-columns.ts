import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { ensurePythonPackages, pythonOf } from "../../support/deps/language-packages.js";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { here } from "./programs.ts";
import { pointedAt, snippet } from "./snippets.ts";
import { LONG_WAIT, newTopic } from "./topics.ts";

const GUIDE = path.resolve(import.meta.dirname, "../../../docs/guides/parse.md");
const TRACE = "java.lang.Error: x\n\tat a.B.c(B.java:1)";
const LOGS = [
  '10.0.0.1 - - [01/Dec/2026:10:00:01 +0100] "GET /cart HTTP/1.1" 404 153 "-" "curl/8"\noops',
  `2026-12-01T09:00:02.000Z ERROR 7 --- [main] c.e.Orders : failed\n${TRACE}`,
  'ts=2026-12-01T09:00:03Z level=warn msg="slow query" duration=0.25',
  '{"time":"2026-12-01T09:00:04Z","level":"info","message":"paid","order":18446744073709551615}',
];

test("ClickHouse fills typed columns from the four logs of the parsing guide", async () => {
  const entries: object[] = JSON.parse(/^```json\n(.*?)^```/ms.exec(readFileSync(GUIDE, "utf8"))?.[1] ?? "");
  const topic = await newTopic();
  await using store = await startLogstore();
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "kafka", brokers: topic.brokers },
  });
  await using client = openClient(store.endpoint);
  const list = entries.map((entry, n) => ({ ...entry, path: `${agent.logs}/${n}.log`, topic: topic.topic }));
  for (const [n, entry] of list.entries()) writeFileSync(entry.path, `${LOGS[n]}\n`);
  await putConfig(client, agent, list);
  const records = await consumeAll({ ...topic, ...LONG_WAIT, until: ({ length }) => length === 5 });

  const { code, stdout, stderr } = await run(
    pythonOf(here("clickhouse")),
    ["-S", here("clickhouse/fill.py"), `${records.at(-1)?.headers.pos}`],
    {
      ...LONG_WAIT,
      cwd: temporaryFolder("clickhouse"),
      env: { PYTHONPATH: await ensurePythonPackages(here("clickhouse")) },
      stdin: pointedAt(snippet("Typed columns in ClickHouse"), topic),
    },
  );
  assert.equal(code, 0, stderr);
  const rows = stdout
    .trimEnd()
    .split("\n")
    .map((row) => JSON.parse(row.replace(/"order":(\d+)/, '"order":"$1"')));
  assert.partialDeepStrictEqual(rows, [
    { time: "2026-12-01 09:00:01.000", status: 404, bytes: 153, uri: "/cart" },
    { time: "2026-12-01 09:00:02.000", level: "ERROR", pid: 7, message: "failed", stack_trace: TRACE },
    { time: "2026-12-01 09:00:03.000", level: "warn", message: "slow query", duration: 0.25 },
    { time: "2026-12-01 09:00:04.000", level: "info", message: "paid", order: "18446744073709551615" },
  ]);
  assert.partialDeepStrictEqual(
    rows.find(({ parseError }) => parseError !== ""),
    { line: "oops", status: null },
  );
});

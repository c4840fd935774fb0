// Ships parsed logs with `normalize` through Kafka and the real Collector, with the configs from the docs.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { fromBinary } from "@bufbuild/protobuf";
import { EmptySchema } from "@bufbuild/protobuf/wkt";
import { fieldMappings } from "../../../conf/collect/normalized-names.ts";
import { ensureGoProgram, ensureNodePackages } from "../../support/deps/language-packages.js";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { LIBRARY_LINES, MESSAGE, PRESET_LINES, TRACE_ID } from "../../support/log-samples.ts";
import { eventually, freePort, run } from "../../support/process.ts";
import { startCollector } from "./collector.ts";
import { startElasticsearch } from "./elasticsearch.ts";
import { here } from "./programs.ts";
import { fieldsAt, textAt } from "./protobuf-fields.ts";
import { type Entry, LONG_WAIT, newTopic, sinkOf, type Topic } from "./topics.ts";

const LOGS = { ...PRESET_LINES, json: LIBRARY_LINES.map(({ line }) => line) };
const COUNT = Object.values(LOGS).flat().length;
/** Protobuf field numbers of OTLP. */
const OTLP = { logRecords: [1, 2, 2], severityNumber: 2, body: [5, 1], traceId: [9], spanId: [10] };
/** For the types whose modules this build of Elasticsearch lacks. */
const SIMILAR_TYPES: Readonly<Record<string, string>> = {
  match_only_text: "text",
  wildcard: "keyword",
  constant_keyword: "keyword",
  scaled_float: "float",
};

test("the Collector reads the body, severity and IDs of normalized records", async () => {
  const topic = await shipLogs({ schema: "otel", normalize: true });
  const stdin = topic.records.map(({ value }) => `${value}\n`).join("");
  const strict = await run(await ensureGoProgram(here("otel")), [], { stdin });
  assert.equal(strict.code, 0, strict.stderr);

  const records: Uint8Array[] = [];
  const port = await freePort();
  await using server = createServer(async (request, response) => {
    records.push(...fieldsAt(gunzipSync(await buffer(request)), OTLP.logRecords));
    response.writeHead(204).end();
  }).listen(port, "127.0.0.1");
  await once(server, "listening");
  await using collector = await startCollector("Loki", topic, port);
  await eventually(() => assert.equal(records.length, COUNT, collector.output().slice(-4_000)), LONG_WAIT);

  assert.ok(records.every((record) => textAt(record, OTLP.body) !== ""));
  assert.deepEqual(
    records
      .filter((record) => textAt(record, OTLP.body) === MESSAGE)
      .map((record) => [
        fromBinary(EmptySchema, record).$unknown?.find(({ no }) => no === OTLP.severityNumber)?.data[0],
        ...[OTLP.traceId, OTLP.spanId].map((path) => Buffer.concat(fieldsAt(record, path)).toString("hex")),
      ]),
    LIBRARY_LINES.map(({ severityNumber, traceId = "", spanId = "" }) => [severityNumber, traceId, spanId]),
  );
});

test("Elasticsearch with ECS mappings indexes every normalized record", async () => {
  const load = createRequire(`${await ensureNodePackages(here("ecs"))}/`);
  const { EcsFlat } = load("@elastic/ecs") as { EcsFlat: Record<string, { type: string }> };
  for (const preset of Object.keys(LOGS) as (keyof typeof LOGS)[])
    for (const { to } of fieldMappings({ schema: "ecs", parse: { preset } }))
      assert.ok(to in EcsFlat || /^(?:labels|auditd)\./.test(to), `ECS has no field ${to}`);
  const names = Object.keys(EcsFlat);
  const properties = Object.fromEntries(
    Object.entries(EcsFlat)
      .filter(([name]) => !names.some((inner) => inner.startsWith(`${name}.`)))
      .map(([name, { type }]) => [name, { type: SIMILAR_TYPES[type] ?? type }]),
  );

  const topic = await shipLogs({ schema: "ecs", normalize: true });
  const port = await freePort();
  await using _server = await startElasticsearch(port);
  const send = async (method: string, path: string, body: unknown) => {
    const options = { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
    return (await fetch(`http://127.0.0.1:${port}/${topic.topic}${path}`, options)).text();
  };
  const count = async (query: object) => JSON.parse(await send("POST", "/_count", { query })).count;
  // The libraries' own fields are not indexed, because they conflict with each other, as `time` does.
  const index = {
    settings: { "mapping.total_fields.limit": 10_000 },
    mappings: { dynamic: false, properties },
  };
  assert.match(await send("PUT", "", index), /"acknowledged":true/);

  const plain = (await shipLogs({ schema: "ecs" })).records.find(({ value }) => value.includes("nginx.log"));
  assert.match(await send("POST", "/_doc", JSON.parse(String(plain?.value))), /document_parsing_exception/);

  await using collector = await startCollector("Elasticsearch", topic, port);
  await eventually(
    async () =>
      assert.equal(await count({ exists: { field: "message" } }), COUNT, collector.output().slice(-4_000)),
    { ...LONG_WAIT, intervalMs: 500 },
  );
  assert.equal(await count({ match_phrase: { message: MESSAGE } }), LIBRARY_LINES.length);
  const traced = Object.values(LOGS)
    .flat()
    .filter((line) => line.includes(TRACE_ID));
  assert.equal(await count({ term: { "trace.id": TRACE_ID } }), traced.length);
  assert.equal(await count({ range: { "http.response.status_code": { gte: 400 } } }), LOGS.nginx.length);
  assert.equal(await count({ term: { "source.ip": "10.0.0.0/8" } }), 2);
  assert.equal(await count({ term: { "event.outcome": "failure" } }), 1);
  assert.equal(await count({ term: { "log.level": "crit" } }), 1);
});

async function shipLogs(entry: Entry): Promise<Topic> {
  const place = await newTopic();
  await using store = await startLogstore();
  await using agent = await startAgent({ endpoint: store.endpoint, sink: sinkOf(place) });
  await using client = openClient(store.endpoint);
  const list = Object.entries(LOGS).map(([preset, lines]) => {
    const path = `${agent.logs}/${preset}.log`;
    writeFileSync(path, `${lines.join("\n")}\n`);
    return { ...entry, path, topic: place.topic, parse: { preset } };
  });
  await putConfig(client, agent, list);
  return {
    ...place,
    records: await consumeAll({ ...place, ...LONG_WAIT, until: ({ length }) => length >= COUNT }),
  };
}

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, freePort } from "../../support/process.ts";
import { startCollector } from "./collector.ts";
import { startElasticsearch } from "./elasticsearch.ts";
import { assertSameLines, DATED_LINE, joined } from "./lines.ts";
import { LONG_WAIT, shipWithRepeats } from "./topics.ts";

interface Hit {
  readonly _id: string;
  readonly _source: { readonly message: string; readonly logagent?: { readonly part: string } };
}

test("Elasticsearch indexes each line once, even if it starts after the Collector", async (t) => {
  const topic = await shipWithRepeats({ schema: "ecs" });
  t.diagnostic(`${topic.records.length} records, ${topic.records.length - topic.firsts.length} repeats`);
  const port = await freePort();
  const index = `http://127.0.0.1:${port}/${topic.topic}`;
  await using collector = await startCollector("Elasticsearch", topic, port);
  await using _server = await startElasticsearch(port);

  const order = topic.firsts.map(({ headers }) => headers.pos);
  await eventually(
    async () => {
      const { length } = await search(index, { match_all: {} });
      assert.ok(
        length >= order.length,
        `${length} of ${order.length} records came:\n${collector.output().slice(-4_000)}`,
      );
    },
    { ...LONG_WAIT, intervalMs: 500 },
  );
  // The Collector flushes its queue on shutdown, so no duplicate can arrive later.
  await collector.stop();

  const hits = await search(index, { match_all: {} });
  hits.sort((a, b) => order.indexOf(a._id) - order.indexOf(b._id));
  assert.deepEqual(
    hits.map(({ _id }) => _id),
    order,
  );
  assertSameLines(
    joined(hits.map(({ _source }) => ({ text: _source.message, part: _source.logagent?.part }))),
    topic.written,
  );

  const linesOf = async (query: object) => (await search(index, query)).map(({ _source }) => _source.message);
  assert.deepEqual(await linesOf({ match: { message: "paid" } }), [DATED_LINE]);
  assert.deepEqual(await linesOf({ term: { "@timestamp": "2026-03-04T05:06:07.123+01:00" } }), [DATED_LINE]);
  assert.match(await (await fetch(`${index}/_mapping/field/log.offset`)).text(), /"type":"long"/);
});

async function search(index: string, query: object): Promise<Hit[]> {
  await (await fetch(`${index}/_refresh`, { method: "POST" })).text();
  const response = await fetch(`${index}/_search?ignore_unavailable=true`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ query, size: 10_000 }),
  });
  const text = await response.text();
  assert.ok(response.ok, text);
  return (JSON.parse(text) as { hits: { hits: Hit[] } }).hits.hits;
}

// Loki itself is not run. This checks what the real Collector sends, not what Loki stores.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { eventually, freePort } from "../../support/process.ts";
import { startCollector } from "./collector.ts";
import { assertSameLines, joined } from "./lines.ts";
import { fieldsAt, textAt } from "./protobuf-fields.ts";
import { LONG_WAIT, shipWithRepeats } from "./topics.ts";

const LOKI_ROUTE = "/otlp/v1/logs";
const LOKI_LINE_BYTES_MAX = 256_000;
/** Paths of protobuf field numbers in an OTLP logs request. */
const FIELD_PATHS = {
  resourceLogs: [1],
  resourceAttributes: [1, 1],
  logRecords: [2, 2],
  body: [5, 1],
  attributes: [6],
  key: [1],
  value: [2, 1],
};

interface Log {
  readonly text: string;
  readonly attributes: Readonly<Record<string, string>>;
}

test("a fake Loki receives every record in order, even after rejecting the first request", async () => {
  const topic = await shipWithRepeats({
    schema: "otel",
    maxLineBytes: 250_000,
    fields: { "service.name": "shop" },
  });
  const logs: Log[] = [];
  const port = await freePort();
  await using server = fakeLoki(logs).listen(port, "127.0.0.1");
  await once(server, "listening");
  await using collector = await startCollector("Loki", topic, port);
  const order = topic.records.map(({ headers }) => headers.pos);
  await eventually(
    () =>
      assert.ok(
        logs.length >= order.length,
        `${logs.length} of ${order.length} records came:\n${collector.output().slice(-4_000)}`,
      ),
    LONG_WAIT,
  );

  assert.deepEqual(
    logs.map(({ attributes }) => attributes["log.record.uid"]),
    order,
  );
  const firsts = logs.filter((_, n) => order.indexOf(order[n]) === n);
  assertSameLines(
    joined(firsts.map(({ text, attributes }) => ({ text, part: attributes["logagent.part"] }))),
    topic.written,
  );
  for (const { text, attributes } of logs) {
    assert.equal(attributes["service.name"], "shop");
    assert.ok(Buffer.byteLength(text) <= LOKI_LINE_BYTES_MAX);
  }
});

/** Appends what it receives to `logs`. It rate-limits the first request. */
function fakeLoki(logs: Log[]): Server {
  let requests = 0;
  return createServer(async (request, response) => {
    const body = await buffer(request);
    if (request.url !== LOKI_ROUTE) return response.writeHead(404).end();
    if (++requests === 1) return response.writeHead(429).end();
    logs.push(...logsOf(gunzipSync(body)));
    return response.writeHead(204).end();
  });
}

function logsOf(request: Uint8Array): Log[] {
  return fieldsAt(request, FIELD_PATHS.resourceLogs).flatMap((resource) =>
    fieldsAt(resource, FIELD_PATHS.logRecords).map((record) => {
      const pairs = [
        ...fieldsAt(resource, FIELD_PATHS.resourceAttributes),
        ...fieldsAt(record, FIELD_PATHS.attributes),
      ];
      return {
        text: textAt(record, FIELD_PATHS.body),
        attributes: Object.fromEntries(
          pairs.map((pair) => [textAt(pair, FIELD_PATHS.key), textAt(pair, FIELD_PATHS.value)]),
        ),
      };
    }),
  );
}

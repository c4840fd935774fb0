import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "prom-client";
import { GRPC_CODE } from "../../../../../store/proto/errors.ts";
import { CallMetrics } from "../../../../../store/server/metrics/call-metrics.ts";
import type { Handler } from "../../../../../store/server/rpc/service.ts";

const CONTEXT = { metadata: new Map(), signal: new AbortController().signal, peer: "test" };

/** Returns a metric's non-zero samples, each from its last label on. */
async function scrape(registry: Registry, name: string): Promise<readonly string[]> {
  return (await registry.getSingleMetricAsString(name)).match(/\w+="[^"]*"\} [1-9].*/g) ?? [];
}

test("CallMetrics.handled() counts each call once under its code, however often it is scraped", async () => {
  const registry = new Registry();
  const metrics = new CallMetrics(registry);
  for (const code of [GRPC_CODE.ok, GRPC_CODE.internal, GRPC_CODE.ok])
    metrics.handled("/a.KV/Put", "unary", code);
  await registry.metrics();
  metrics.handled("/a.KV/Put", "unary", GRPC_CODE.ok);
  assert.deepEqual(await scrape(registry, "grpc_server_handled_total"), [
    'grpc_code="OK"} 3',
    'grpc_code="Internal"} 1',
  ]);
});

test("CallMetrics counts and times a failed call, and rethrows its error", async () => {
  const registry = new Registry();
  const metrics = new CallMetrics(registry);
  const error = new Error("no");
  let nowMs = 0;
  const call = async () => {
    nowMs += 2_000;
    throw error;
  };
  const table = new Map<string, Handler>([["/a.KV/Put", { kind: "unary", call }]]);
  const handler = metrics
    .measured(table, { level: "extensive", clock: { monotonicMs: () => nowMs } })
    .get("/a.KV/Put");
  assert.ok(handler?.kind === "unary");
  await assert.rejects(handler.call(new Uint8Array(), CONTEXT), error);
  await registry.metrics();
  assert.deepEqual(await scrape(registry, "grpc_server_started_total"), ['grpc_method="Put"} 1']);
  assert.match(await registry.metrics(), /^grpc_server_handling_seconds_sum\{.*\} 2$/m);
});

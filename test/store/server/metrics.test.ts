import assert from "node:assert/strict";
import { test } from "node:test";
import { GRPC_CODE } from "../../../store/proto/errors.ts";
import { StoreMetrics } from "../../../store/server/metrics.ts";

test("StoreMetrics.handled() counts each call once under its code, however often it is scraped", async () => {
  const metrics = new StoreMetrics();
  const scrape = async () =>
    (await metrics.registry.getSingleMetricAsString("grpc_server_handled_total")).match(/grpc_code=.*/g);
  for (const code of [GRPC_CODE.ok, GRPC_CODE.internal, GRPC_CODE.ok])
    metrics.handled("/a.KV/Put", "unary", code);
  await scrape();
  metrics.handled("/a.KV/Put", "unary", GRPC_CODE.ok);
  assert.deepEqual(await scrape(), ['grpc_code="OK"} 3', 'grpc_code="Internal"} 1']);
});

import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { namespaceMetricsText } from "../../../../../logagent/control/status/namespace-metrics.ts";
import { MessageLedger } from "../../../../../logagent/inputs/shared/message-ledger.ts";
import { newTotals } from "../../../../../logagent/inputs/shared/totals.ts";
import {
  NAMESPACE_IDLE_MS,
  NAMESPACES_MAX,
  OTHER_NAMESPACES,
  VolumeMeter,
} from "../../../../../logagent/inputs/shared/volume-meter.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";

const SOURCE = { entry: "/a", path: "/a", topic: "web" };
const ofNamespace = (namespace: string) => ({ ...SOURCE, pod: { namespace, pod: "p" } });

suite("VolumeMeter", () => {
  test("counts the namespaces beyond its limit as one, until an idle one makes room", () => {
    const clock = new ManualClock();
    const meter = new VolumeMeter(clock);
    for (let n = 0; n < 1_000; n++) meter.count(ofNamespace(`ci-${n}`), { readBytes: 1 });
    assert.equal(meter.namespaces.size, NAMESPACES_MAX + 1);
    assert.equal(meter.namespaces.get(OTHER_NAMESPACES)?.readBytes, 1_000 - NAMESPACES_MAX);

    clock.advance(NAMESPACE_IDLE_MS);
    meter.count(ofNamespace("ci-0"), { readBytes: 1 });
    for (let n = 0; n < 1_000; n++) meter.count(ofNamespace(`later-${n}`), { readBytes: 1 });
    assert.equal(meter.namespaces.size, NAMESPACES_MAX + 1);
    assert.deepEqual(
      ["ci-0", "ci-1", "later-0"].map((name) => meter.namespaces.get(name)?.readBytes),
      [2, undefined, 1],
    );
  });

  test("counts a delivery by route once it is settled, without the rejected records", () => {
    const meter = new VolumeMeter(new ManualClock());
    const counted: unknown[] = [];
    using _listening = meter.listen(({ topic }, counts) => counted.push({ topic, ...counts }));
    const sender = { ip: "a", path: "/a" };
    const ledger = new MessageLedger({ sender, totals: newTotals(), onAcked: () => 0, onRejected: () => 0 });
    const records = { starts: Uint32Array.of(0, 10, 30), ends: Uint32Array.of(10, 30, 70), count: 3 };
    const spans = {
      ...records,
      bytes: Buffer.alloc(70),
      base: 0,
      from: 0,
      to: 3,
      routes: Uint8Array.of(0, 1, 0),
    };
    const deliver = () => ledger.enter("id", spans, 0, meter.shipping(SOURCE, spans, ["web", "errors"]));

    const file = deliver();
    file.acked(0, 2, 2);
    assert.equal(counted.length, 0);
    file.acked(2, 3, 1);
    assert.deepEqual(counted.splice(0), [
      { topic: "web", shippedBytes: 50, shippedLines: 2 },
      { topic: "errors", shippedBytes: 20, shippedLines: 1 },
    ]);
    deliver().rejected(0, 3, 3, { code: "INVALID_RECORD", message: "" });
    assert.deepEqual(counted, [
      { topic: "web", shippedBytes: 0, shippedLines: 0 },
      { topic: "errors", shippedBytes: 0, shippedLines: 0 },
    ]);
  });
});

test("namespaceMetricsText() escapes a namespace that comes from a path", () => {
  const bytes = { readBytes: 3, withheldBytes: 2, shippedBytes: 1 };
  const lines = namespaceMetricsText([{ sink: "default", namespace: 'a"}\nb', bytes }]).split("\n");
  assert.ok(
    lines.includes('logagent_namespace_bytes_read_total{pod_namespace="a\\"}\\nb",sink="default"} 3'),
  );
});

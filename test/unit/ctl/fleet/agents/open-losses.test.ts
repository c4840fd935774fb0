import assert from "node:assert/strict";
import { test } from "node:test";
import { statusFindings } from "../../../../../ctl/fleet/agents/findings.ts";
import { withOpenLosses } from "../../../../../ctl/fleet/agents/open-losses.ts";
import type { KeyValue } from "../../../../../store/client/types.ts";
import { statusOf } from "../status-fixture.ts";

const loss = { path: "/a.log", from: 0, to: 70, reason: "deleted", at: "2026-01-02T03:05:00Z" };
const gap = { topic: "a", fromMs: 0, toMs: Date.parse(loss.at), reason: "deleted" };
const earlierGap = { ...gap, topic: "b", toMs: gap.toMs - 1_000 };

for (const [name, losses, gaps, expected] of [
  ["drops an acknowledged loss", [loss], [gap], 0],
  ["keeps a later loss that the key lacks", [{ ...loss, at: "2026-01-02T03:05:01Z" }, loss], [gap], 1],
  ["keeps a loss that may be another topic's", [loss], [gap, { ...gap, topic: "b" }], 1],
  ["keeps a full list that may omit an open loss", Array(5).fill(loss), [gap, earlierGap], 5],
] as const)
  test(`withOpenLosses() ${name}`, () => {
    const kv = (value: object) => ({ value: Buffer.from(JSON.stringify(value)) }) as KeyValue;
    const keys = new Map([
      ["/p/h/questions/watermark", kv({ state: "active", instance: "", groups: [], topics: [], gaps })],
      [
        "/p/h/collect_config.acknowledged",
        kv({ acknowledged: [{ ...gap, acknowledged: { by: "ann", atMs: 1, reason: "known" } }] }),
      ],
    ]);
    const status = statusOf({ losses: [...losses], features: [] });
    assert.equal(withOpenLosses(status, { prefix: "/p", keys }, "h").losses?.length, expected);
  });

test("statusFindings() shows a possible loss beside a certain one", () => {
  const status = statusOf({
    losses: [{ ...loss, path: "/b.log", to: "unknown" }, loss],
    recentBytesLost: 70,
  });
  assert.deepEqual(
    statusFindings(status).map(({ code, params }) => [code, params.path, params.bytes]),
    [
      ["data-lost", "/a.log", 70],
      ["data-lost", "/b.log", undefined],
    ],
  );
});

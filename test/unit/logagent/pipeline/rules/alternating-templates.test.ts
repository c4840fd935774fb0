import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { LinePipeline } from "../../../../../logagent/pipeline/rules/line-pipeline.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";
import { entryOf, ORIGIN } from "./pipeline-fixture.ts";

const LINES = [
  '{"a":1}',
  '{"a": 1}',
  '{"a":1,"b":"x"}',
  '{"ts":"2026-01-02T03:04:05Z"}',
  '{"ts":"no"}',
  "text",
];

test("a record does not depend on the lines and files that the pipeline had before [slow]", () => {
  const random = seededRandom(1);
  const pick = <T>(all: readonly T[]) => all[Math.floor(random.next() * all.length)] as T;
  const entry = entryOf({ container: "cri", parse: { preset: "json" } });
  const pod = { namespace: "shop", container: "app" };
  const pods = [
    undefined,
    { ...pod, pod: "a" },
    { ...pod, pod: "b" },
    { ...pod, pod: "c", labels: { app: "web" } },
  ];
  // The long path makes the template's text grow.
  const files = pods.flatMap((kubernetes) =>
    ["/a", "/b".repeat(300)].map((path) => ({
      ...ORIGIN,
      path,
      fields: {},
      metadata: kubernetes && { kubernetes },
    })),
  );
  const shared = new LinePipeline(entry);
  const room = { starts: new Uint32Array(8), ends: new Uint32Array(8) };
  for (let read = 0; read < 200; read++) {
    const origin = { ...pick(files), fileId: `f${read % 3}` };
    const row = () => `2026-01-02T03:04:05.123456789Z ${pick(["stdout", "stderr"])} F ${pick(LINES)}\n`;
    const bytes = Buffer.from(Array.from({ length: pick([1, 5]) }, row).join(""));
    const input = { bytes, base: 0, from: 0, end: bytes.length, flush: NO_FLUSH, origin };
    const fresh = new LinePipeline(entry).run({
      ...input,
      starts: room.starts.slice(),
      ends: room.ends.slice(),
    });
    assert.equal(`${shared.run({ ...input, ...room }).spans.bytes}`, `${fresh.spans.bytes}`);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { entrySchema } from "../../../../../conf/collect/entry.ts";
import { NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { LinePipeline } from "../../../../../logagent/pipeline/rules/line-pipeline.ts";
import { ORIGIN } from "./pipeline-fixture.ts";

const pipeline = new LinePipeline(entrySchema.parse({ path: "/a.log", topic: "t", format: "json" }));
const newRoom = () => ({ starts: new Uint32Array(8), ends: new Uint32Array(8) });

function jsonOf(line: string, room = newRoom(), base = 0): Buffer {
  const bytes = Buffer.from(`${line}\n`);
  return pipeline.run({
    bytes,
    base,
    from: 0,
    end: bytes.length,
    flush: NO_FLUSH,
    origin: { ...ORIGIN, fields: {} },
    ...room,
  }).spans.bytes;
}

test("LinePipeline.run() reuses its output buffer for the same chunk, but not that of a waiting chunk", () => {
  const waiting = jsonOf("waits");
  const room = newRoom();
  const [first, second] = [jsonOf("the first", room), jsonOf("next", room)];
  assert.equal(first.buffer, second.buffer);
  assert.deepEqual(
    [waiting, second].map((json) => JSON.parse(`${json}`).line),
    ["waits", "next"],
  );
});

test("LinePipeline.run() writes each digit of an offset", () => {
  for (const base of [0, 999, 1000, 1007, 20_000_050, 2 ** 32, 8_999_999_999_999_999]) {
    const { offset, pos } = JSON.parse(`${jsonOf("a", newRoom(), base)}`);
    assert.deepEqual([offset, pos], [base, `${ORIGIN.fileId}:${base}`]);
  }
});

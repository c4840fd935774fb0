// A sink gets only the records that the rules have made. The oracle also needs the bytes that they were made of.
import type { LineSpans } from "../../../logagent/pipeline/framing/types.ts";
import { LinePipeline } from "../../../logagent/pipeline/rules/line-pipeline.ts";

/** A chunk is valid until its delivery is accepted. */
const chunks = new WeakMap<LineSpans, Buffer>();

const { run } = LinePipeline.prototype;
LinePipeline.prototype.run = function (input) {
  const output = run.call(this, input);
  chunks.set(output.spans, input.bytes);
  return output;
};

/** A copy of the file's bytes [from, to). */
export function bytesReadFor(spans: LineSpans): Buffer {
  const { bytes, base, from, to } = spans;
  return Buffer.from((chunks.get(spans) ?? bytes).subarray(from - base, to - base));
}

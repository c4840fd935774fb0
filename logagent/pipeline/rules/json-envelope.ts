import { asBuffer } from "../../../base/as-buffer.ts";
import { isJson } from "../../../conf/collect/common-fields.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { type PartMark, partHeader } from "../framing/types.ts";
import { JsonLine } from "./json-line.ts";
import { ecsSchema } from "./schemas/ecs.ts";
import { logagentSchema } from "./schemas/logagent.ts";
import { otelSchema } from "./schemas/otel.ts";
import type { MessageMetadata, RecordOrigin, RecordStamp } from "./schemas/schema.ts";
import { LineTimes } from "./time/line-times.ts";

const SCHEMAS = { logagent: logagentSchema, ecs: ecsSchema, otel: otelSchema };
/** A deeper line stays a string. Elasticsearch maps 20 levels, and protobuf parsers stop at about 30. */
const OBJECT_DEPTH_MAX = 18;

interface RecordPlace {
  readonly offset: number;
  readonly mark: PartMark | undefined;
  readonly stamp: RecordStamp | undefined;
  readonly message?: MessageMetadata;
}

/** Serializes a record as JSON. Invalid UTF-8 becomes U+FFFD. */
export type JsonEnvelope = (record: Uint8Array, place: RecordPlace) => string;

/** Returns a factory that builds the envelope for each origin, or undefined if the entry ships raw lines. */
export function jsonEnvelopes(entry: Entry): ((origin: RecordOrigin) => JsonEnvelope) | undefined {
  if (!isJson(entry)) return undefined;
  const { schema = "logagent", jsonField: name } = entry;
  const times = entry.lineTime === false ? undefined : new LineTimes(entry);
  // A container's zone often differs from its host's, so prefer the exact time from the runtime or the message.
  const trustsRuntime = [entry.timeField, entry.timePattern, entry.timeZone].every(
    (rule) => rule === undefined,
  );
  return (origin) => {
    const write = SCHEMAS[schema](origin, name);
    const readAtMs = Date.parse(origin.readAt);
    return (record, { offset, mark, stamp, message }) => {
      const text = asBuffer(record).toString();
      const isStamped = stamp !== undefined || message?.time !== undefined;
      // A timestamp in a later part of a line is not the line's own.
      const findsTime = times !== undefined && (mark?.part ?? 1) === 1 && !(isStamped && trustsRuntime);
      const line = mark === undefined && (name !== undefined || findsTime) ? JsonLine.parse(text) : undefined;
      const digits = digitsOf(offset);
      return write({
        text,
        object: name !== undefined && line?.isReadable(OBJECT_DEPTH_MAX) ? { name, line } : undefined,
        offset: digits,
        pos: `${origin.fileId}:${digits}`,
        part: mark && partHeader(mark),
        lineTime: findsTime ? times.of(text, line, readAtMs, origin.modifiedAtMs) : undefined,
        stamp,
        message,
      });
    };
  };
}

/** V8 caches number-to-string results, which promotes them to the old heap. These two halves mostly hit the cache. */
function digitsOf(offset: number): string {
  return offset < 1000 ? `${offset}` : `${Math.floor(offset / 1000)}${`${offset % 1000}`.padStart(3, "0")}`;
}

import { asBuffer } from "../../../base/as-buffer.ts";
import { isJson } from "../../../conf/collect/common-fields.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { partHeader } from "../framing/part-header.ts";
import type { PartMark } from "../framing/types.ts";
import { JsonLine } from "./json-line.ts";
import { ecsSchema } from "./schemas/ecs-schema.ts";
import { otelSchema } from "./schemas/otel-schema.ts";
import { ownSchema } from "./schemas/own-schema.ts";
import type { MessageFacts, RecordOrigin, RecordStamp } from "./schemas/schema.ts";
import { LineTimes } from "./time/line-times.ts";

const SCHEMAS = { logagent: ownSchema, ecs: ecsSchema, otel: otelSchema };
/** A deeper line stays a text. Elasticsearch maps 20 levels, and protobuf's parsers end at about 30 of these. */
const OBJECT_DEPTH_MAX = 18;

/** Where a record stands in its file. */
interface RecordPlace {
  readonly offset: number;
  readonly mark: PartMark | undefined;
  readonly stamp: RecordStamp | undefined;
  readonly message?: MessageFacts;
}

/** Makes the JSON of a record. Bytes that are no UTF-8 become U+FFFD. */
export type JsonEnvelope = (record: Uint8Array, place: RecordPlace) => string;

/** The envelope of an entry's records, for each origin. Undefined: they are raw. */
export function jsonEnvelopes(entry: Entry): ((origin: RecordOrigin) => JsonEnvelope) | undefined {
  if (!isJson(entry)) return undefined;
  const { schema = "logagent", jsonField: name } = entry;
  const times = entry.lineTime === false ? undefined : new LineTimes(entry);
  // A container often has another zone than its server, and its runtime knows the exact time. So does a message.
  const trustsRuntime = [entry.timeField, entry.timePattern, entry.timeZone].every(
    (rule) => rule === undefined,
  );
  return (origin) => {
    const write = SCHEMAS[schema](origin, name);
    const readAtMs = Date.parse(origin.readAt);
    return (record, { offset, mark, stamp, message }) => {
      const text = asBuffer(record).toString();
      const isStamped = stamp !== undefined || message?.time !== undefined;
      // A time in the middle of a line is not the line's.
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

/** V8 keeps the text of each new number in a cache, where it survives into the old heap. These two parts are seldom new. */
function digitsOf(offset: number): string {
  return offset < 1000 ? `${offset}` : `${Math.floor(offset / 1000)}${`${offset % 1000}`.padStart(3, "0")}`;
}

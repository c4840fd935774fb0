import { fmix32 } from "../../../base/fmix32.ts";
import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { compileCondition, compileField } from "./conditions.ts";
import type { LogRecord } from "./log-record.ts";
import type { SelectionRules } from "./selection.ts";

const HASHES = 2 ** 32;
/** What access logs write for a value that is missing. */
const NO_VALUES: ReadonlySet<string> = new Set(["", "-"]);
/** What tracers log outside any trace: the invalid ID of W3C Trace Context, Datadog's `0`, or the nil UUID. */
const ZERO_ID = /^(?:0x)?0[0-]*$/;

/** Returns whether the record is kept, and sets its `sampleRate`. */
export type Sampler = (record: LogRecord) => boolean;

/**
 * Compiles an entry's `sample` rules. The choice depends only on the record, so it is the same in every run and on every
 * host. The hash is a released interface: agents of different versions must keep the same traces.
 *
 * A record is kept if its hash is in the lowest part of the range. So a trace that is kept at one in 100 is also kept by
 * the services that sample at one in 10. Throws PatternError.
 */
export function compileSampler(entry: Entry & SelectionRules, meter: Meter): Sampler | undefined {
  const rules = entry.sample?.map(({ oneIn, when, by }) => ({
    oneIn,
    matches: when && compileCondition(when, entry, meter),
    textOf: by === undefined ? undefined : compileField(by, entry),
  }));
  if (rules === undefined) return undefined;
  let file = { id: "", hash: 0 };
  const positionHash = ({ origin: { fileId }, offset }: LogRecord): number => {
    if (file.id !== fileId) file = { id: fileId, hash: textHash(fileId) };
    return fmix32(fmix32(file.hash ^ offset) + Math.floor(offset / HASHES)) >>> 0;
  };
  return (record) => {
    record.sampleRate = 1;
    // Each part of a split record would be chosen separately.
    if (record.part !== undefined) return true;
    for (const { oneIn, matches, textOf } of rules) {
      if (matches?.(record) === false) continue;
      const value = textOf?.(record) ?? "";
      record.sampleRate = oneIn;
      const isMissing = NO_VALUES.has(value) || (!entry.hashesZeroIds && ZERO_ID.test(value));
      return (isMissing ? positionHash(record) : textHash(value)) < HASHES / oneIn;
    }
    return true;
  };
}

/** FNV-1a over UTF-16 code units. Its high bits depend little on the last characters, so they are mixed. */
function textHash(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return fmix32(hash) >>> 0;
}

// After lost rows, the first row of a stream may be the rest of a line, and have the end of a secret. A runtime doesn't mark such a
// row, and any text can be the rest of a line. So it counts as a second part, which the rules mask.
import { LINE_START, type LinePosition, type StreamName } from "../framing/types.ts";
import type { RowFormat } from "./find-rows.ts";
import { RUNTIME_STREAMS, rowsIn, rowsOfStream, SECOND_PART, withUnknownVerdict } from "./rotated-lines.ts";

/** The position that follows lost rows. `known` has the streams whose state is certain. */
export function afterLostRows(known: LinePosition = LINE_START): LinePosition {
  const names = RUNTIME_STREAMS.filter((name) => known.log?.streams?.[name] === undefined);
  const streams = { ...known.log?.streams, ...Object.fromEntries(names.map((name) => [name, SECOND_PART])) };
  const afterLoss = [...names, ...(known.log?.afterLoss ?? [])];
  return names.reduce(withUnknownVerdict, { ...known, log: { streams, afterLoss } });
}

/** For rules that no longer hide text. A verdict can stay, because it applies only to later parts. */
export function ignoringLoss(position: LinePosition): LinePosition {
  const { afterLoss = [], ...log } = position.log ?? {};
  const streams = { ...log.streams, ...Object.fromEntries(afterLoss.map((name) => [name, LINE_START])) };
  return { ...position, log: { ...log, streams } };
}

/** Those of `streams` that have no row in `bytes`. */
export function silentStreams(
  streams: readonly StreamName[],
  bytes: Buffer,
  format: RowFormat,
): readonly StreamName[] {
  const rows = rowsIn(bytes, format);
  return streams.filter((name) => rowsOfStream(rows, name).length === 0);
}

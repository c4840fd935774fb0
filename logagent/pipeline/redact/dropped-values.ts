import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import { overlaps } from "../../../conf/collect/common-fields.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import type { Text } from "../encode/byte-writer.ts";
import { convertMasked } from "../parse/convert.ts";
import { type Fields, observer, type Parser } from "../parse/fields.ts";
import { Span } from "../parse/span.ts";
import { type Mask, PLAIN_MASK } from "./masks.ts";

/**
 * Tells by the parser's name whether a field's text could hold a value that `dropFields` removes. Undefined if the entry
 * never ships the line because of a partial match.
 */
export function droppedFields({ parse, dropFields = [] }: Entry): ((name: string) => boolean) | undefined {
  if ((parse?.grok ?? parse?.pattern) === undefined || parse?.keepLine === true || dropFields.length === 0)
    return undefined;
  const prefix = parse?.target === undefined ? "" : `${parse.target}.`;
  // What a rule decodes from a field may get any name.
  const decoded = new Set(parse?.decode?.filter(({ copy }) => !copy).map(({ field }) => field));
  return (name) => decoded.has(name) || dropFields.some((dropped) => overlaps(dropped, prefix + name));
}

/**
 * After a partial match the line is shipped beside its fields. These masks keep it from exposing the values that
 * `dropFields` removes.
 */
export function droppedValues(
  record: Text,
  fields: Fields,
  {
    isDropped,
    splitter,
    meter,
  }: { readonly isDropped: (name: string) => boolean; readonly splitter: Parser; readonly meter: Meter },
): Mask[] {
  const masks: Mask[] = [];
  const collect = (found: Fields, line: Span) => {
    for (const { index, name } of found.shape.fields) {
      if (!isDropped(name)) continue;
      const value = found.spanOf(index, line);
      const [start, end] = [value.offsetAt(value.start), value.offsetAt(value.end)];
      if (start < end) masks.push({ start, end, replacement: PLAIN_MASK });
    }
  };
  if (fields.isRewritten) {
    splitter(record, fields, meter, observer(collect));
    convertMasked(fields);
  } else collect(fields, new Span(record.bytes, record.start, record.end));
  return masks;
}

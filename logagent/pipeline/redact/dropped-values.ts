import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import type { Text } from "../encode/byte-writer.ts";
import { convertMasked } from "../parse/convert.ts";
import { type Fields, observer, type Parser } from "../parse/fields.ts";
import { Span } from "../parse/span.ts";
import { type Mask, PLAIN_MASK } from "./masks.ts";

/**
 * After a partial match the line is shipped beside its fields. These masks keep it from exposing the values that
 * `dropFields` removes.
 */
export function droppedValues(
  record: Text,
  fields: Fields,
  {
    names,
    splitter,
    meter,
  }: { readonly names: readonly string[]; readonly splitter: Parser; readonly meter: Meter },
): Mask[] {
  const masks: Mask[] = [];
  const collect = (found: Fields, line: Span) => {
    for (const { index, name } of found.shape.fields) {
      if (!names.some((dropped) => name === dropped || name.startsWith(`${dropped}.`))) continue;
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

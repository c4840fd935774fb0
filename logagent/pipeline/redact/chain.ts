import { Span } from "../parse/span.ts";
import { edited, type Mask } from "./masks.ts";

/**
 * Runs a later rule on the result of earlier ones. `earlier` and the result are edits of `span` by index, ascending and
 * disjoint. Edits that overlap in the edited text become one. Returns `earlier` itself if the rule has no match.
 */
export function chained(
  span: Span,
  earlier: readonly Mask[],
  detect: (text: Span) => readonly Mask[],
): readonly Mask[] {
  const text = new Span(edited(span, earlier));
  const found = detect(text);
  if (found.length === 0) return earlier;
  // An index into `text` plus the shift is one into `span`.
  let shift = span.start;
  const replacements = earlier.map(({ start, end, replacement }) => {
    const from = start - shift;
    shift += end - start - replacement.length;
    return { start: from, end: from + replacement.length, shift };
  });
  const items = [...replacements, ...found].sort((a, b) => a.start - b.start || a.end - b.end);
  const edits: Mask[] = [];
  shift = span.start;
  for (let next = 0; next < items.length;) {
    const { start } = items[next]!;
    const spanStart = start + shift;
    const matches: Mask[] = [];
    let end = start;
    do {
      const item = items[next++]!;
      end = Math.max(end, item.end);
      if ("shift" in item) shift = item.shift;
      else matches.push(item);
    } while (next < items.length && items[next]!.start < end);
    edits.push({ start: spanStart, end: end + shift, replacement: edited(text.slice(start, end), matches) });
  }
  return edits;
}

// Serializes a record as the text of the entry's `template`, instead of as a JSON object.
import { templateParts } from "../../../../conf/collect/text-template.ts";
import { writeUnescaped } from "../../parse/escapes.ts";
import { jsonObject, type Member, pathBelow } from "./layout.ts";
import type { Piece, Writer } from "./template.ts";
import { LINE } from "./values.ts";

const QUOTE = 0x22;

const writeLine: Writer = (out, record) => out.copy(record, record.start, record.end);

/** A line that wasn't parsed in full is shipped as it is, unless the template contains it. */
export function textRecord(
  template: string,
  members: readonly Member[],
  needsLine: boolean,
): readonly Piece[] {
  const pieces = templateParts(template).flatMap((part) =>
    typeof part === "string" ? part : textOf(part.name, members),
  );
  return needsLine && !pieces.includes(writeLine) ? [writeLine] : pieces;
}

/** A string has no quotes or escapes, a missing field is empty, and any other value is JSON. */
function textOf(name: string, members: readonly Member[]): readonly Piece[] {
  const inside = members.flatMap(({ path, value }) => {
    const below = pathBelow(path, name);
    return below === undefined || value === undefined ? [] : { path: below, value };
  });
  const { value } = inside.find(({ path }) => path.length === 0) ?? {};
  if (value === undefined) return inside.length === 0 ? [] : jsonObject(inside);
  return value === LINE ? [writeLine] : unquoted(value.json);
}

/** Writes a JSON value, and then unescapes it in place if it is a string. */
function unquoted(json: readonly Piece[]): readonly Piece[] {
  let start = 0;
  const begin: Writer = (out) => {
    start = out.length;
  };
  const end: Writer = (out) => {
    const { bytes, length } = out;
    if (bytes[start] === QUOTE) out.length = writeUnescaped(bytes, start, bytes, start + 1, length - 1);
  };
  return [begin, ...json, end];
}

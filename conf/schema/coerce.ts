import { readNumber, unitOfField } from "../spelled-number.ts";
import { withoutLineEnd } from "./env-values.ts";
import type { LeafField } from "./schema-fields.ts";

const TRUE: ReadonlySet<string> = new Set(["true", "t", "yes", "y", "on", "1"]);
const FALSE: ReadonlySet<string> = new Set(["false", "f", "no", "n", "off", "0"]);

/**
 * A value as an option wants it, however it was spelled: `yes` is true, `10s` is 10000 where milliseconds count, `Kafka` is
 * `kafka`. What has no meaning, or two, is given back as it is, for the schema to refuse.
 */
export function readSpelled(field: Pick<LeafField, "path" | "kind" | "words">, value: unknown): unknown {
  switch (field.kind) {
    case "string":
      if (field.words === undefined) return asText(value);
      return typeof value === "string" ? readWord(value, field.words) : value;
    case "list":
      // A blank without a comma may also be the end of a line whose dash was forgotten.
      return typeof value === "string" && /^[^\s,]+(?:,\s*[^\s,]+)*$/.test(value) ? splitList(value) : value;
    case "boolean":
      return readBoolean(String(value)) ?? value;
    case "number":
      if (typeof value !== "string") return value;
      return readNumber(value, unitOfField(field.path.at(-1) ?? "")) ?? value;
    default:
      return field.kind satisfies never;
  }
}

/** A word for true or false, in any letter case. */
export function readBoolean(text: string): boolean | undefined {
  const word = text.trim().toLowerCase();
  if (TRUE.has(word)) return true;
  return FALSE.has(word) ? false : undefined;
}

/** The one of `words` that is meant, whatever its letter case. */
export function readWord(text: string, words: readonly string[]): string {
  const wanted = text.trim().toLowerCase();
  return words.find((word) => word.toLowerCase() === wanted) ?? text;
}

/**
 * `/a/*.log, /b/{c,d}/**`: the parts between commas and line ends; a comma inside of braces or brackets, or behind a backslash, belongs
 * to its part.
 */
export function splitList(text: string): string[] {
  const parts: string[] = [];
  let start = 0;
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const char = text[at] ?? "";
    if (char === "\\") at += 1;
    else if ("{[".includes(char)) depth += 1;
    else if ("}]".includes(char)) depth = Math.max(0, depth - 1);
    else if (char === "\n" || (char === "," && depth === 0)) {
      parts.push(text.slice(start, at));
      start = at + 1;
    }
  }
  parts.push(text.slice(start));
  return parts.map((part) => part.trim()).filter((part) => part !== "");
}

/** A number or boolean where text belongs is text: its spelling was kept. YAML's `|` leaves a line end that nobody means. */
function asText(value: unknown): unknown {
  if (typeof value === "string") return withoutLineEnd(value);
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, asText(part)]));
}

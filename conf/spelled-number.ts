import { parseGoDuration } from "./schema/go-parse.ts";

/** What a field counts, by the end of its name: the schema's names end in their units. */
export type Unit = "ms" | "s" | "bytes" | "none";

const UNIT_MS = { ms: 1, s: 1000 } as const;
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
/** As YAML 1.2 has them. */
const HEX_OR_OCTAL = /^0(?:x[\da-f]+|o[0-7]+)$/i;
/** `10.000` and `10,000`: ten in one country, ten thousand in another. */
const GROUPED = /^([1-9]\d{0,2})([.,])(\d{3}(?:\2\d{3})*)$/;
const SIZE = /^(\d+(?:\.\d+)?)\s*([kmgt])(i?)b?$/i;
const POWERS = ["k", "m", "g", "t"];
const DAY = /^(\d+)\s*d$/;

/** `drainMs`, `maxHeldBytes`, `ignoreOlderThanSeconds`; a limit of memory is named `max`. */
export function unitOfField(name: string): Unit {
  if (/Ms$/.test(name)) return "ms";
  if (/Seconds$/.test(name)) return "s";
  return /bytes/i.test(name) || name === "max" ? "bytes" : "none";
}

/** The number that a person wrote, in the field's unit: `1_000`, `1e3`, `10s`, `64MiB`; undefined when it is none, or may be two. */
export function readNumber(written: string, unit: Unit = "none"): number | undefined {
  const text = written.trim().replace(/(?<=\d)_(?=\d)/g, "");
  if (GROUPED.test(text)) return undefined;
  if (DECIMAL.test(text) || HEX_OR_OCTAL.test(text)) return Number(text);
  if (unit === "bytes") {
    const [, amount, letter = "", binary] = SIZE.exec(text) ?? [];
    if (/^\d+\s*b$/i.test(text)) return Number.parseInt(text, 10);
    return binary === "i" || binary === "I" ? Number(amount) * 1024 ** powerOf(letter) : undefined;
  }
  return unit === "none" ? undefined : readDuration(text, unit);
}

/** What to write instead of a text that is no number, or is a text where a number belongs; undefined: nobody knows. */
export function numberHint(written: string, unit: Unit): string | undefined {
  const number = readNumber(written, unit);
  if (number !== undefined) return String(number);
  const text = written.trim();
  const [, amount, letter = ""] = unit === "bytes" ? (SIZE.exec(text) ?? []) : [];
  if (amount === undefined) return readingsOfGrouped(text);
  const power = powerOf(letter);
  const size = letter.toUpperCase();
  return `${Number(amount) * 1024 ** power} for ${amount} ${size}iB, ${Number(amount) * 1000 ** power} for ${amount} ${size}B`;
}

/** `10000 or 10` for `10.000`. */
export function readingsOfGrouped(text: string): string | undefined {
  const [, first, separator = "", rest = ""] = GROUPED.exec(text) ?? [];
  if (first === undefined) return undefined;
  const thousands = first + rest.replaceAll(separator, "");
  return /^0{3}$/.test(rest) ? `${thousands} or ${first}` : thousands;
}

function readDuration(text: string, unit: "ms" | "s"): number | undefined {
  const [, days] = DAY.exec(text) ?? [];
  const ms = days === undefined ? parseGoDuration(text.replace(/\s+/g, "")) : Number(days) * 86_400_000;
  // Sums of tenths leave a rest far behind the point.
  return ms === undefined ? undefined : Number((ms / UNIT_MS[unit]).toFixed(6));
}

function powerOf(letter: string): number {
  return POWERS.indexOf(letter.toLowerCase()) + 1;
}

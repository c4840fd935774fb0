import type { Conversion } from "../../../conf/collect/parse/expressions.ts";
import { type Fields, JSON_STRING, JSON_VALUE, NUMBER, STRING } from "./fields.ts";
import { digitsEnd, numberEnd } from "./json-scanner.ts";

const NOUNS = {
  string: "a string",
  integer: "an integer",
  float: "a number",
  boolean: "a boolean",
  "leading integer": "an integer",
  "leading float": "a number",
};
const DECIMAL = /^(?:\+|(-))?(?=\.?\d)(\d*)(?:\.(\d*))?(e[+-]?\d+)?$/i;
/** Ruby allows an underscore between two digits. */
const DIGIT_SEPARATOR = /(?<=\d)_(?=\d)/g;
const LEADING_NUMBER = /^([+-]?(?=\.?\d)\d*)(?:\.\d+)?(?:e[+-]?\d+)?/i;
const BOOLEANS = new Map([
  ...["true", "yes", "on", "1"].map((word) => [word, "true"] as const),
  ...["false", "no", "off", "0"].map((word) => [word, "false"] as const),
]);

/** Converts the fields that have a type. Returns the reason if a value does not fit its type. */
export function convertTypes(fields: Fields): string | undefined {
  for (const { field, type } of fields.shape.typed)
    if (!convert(fields, field.index, type)) return `the field "${field.name}" is not ${NOUNS[type]}`;
  return undefined;
}

/** Like {@link convertTypes}, after redaction: a value that no longer fits its type becomes `null`. */
export function convertMasked(fields: Fields): void {
  for (const { field, type } of fields.shape.typed) {
    if (convert(fields, field.index, type)) continue;
    const start = fields.copies.length;
    fields.copies.text("null");
    fields.setCopy(field.index, JSON_VALUE, start);
  }
}

function convert(fields: Fields, index: number, type: Conversion): boolean {
  const { kinds, copies } = fields;
  if (type === "string") {
    if (kinds[index] !== JSON_STRING && fields.textOf(index) !== undefined) kinds[index] = STRING;
    return true;
  }
  if (type !== "boolean" && isJsonNumber(fields, index, type === "float" || type === "leading float")) {
    kinds[index] = NUMBER;
    return true;
  }
  const text = fields.textOf(index)?.trim() ?? "";
  const isMissing = text === "" || text === "-";
  const json = isMissing
    ? "null"
    : type === "boolean"
      ? BOOLEANS.get(text.toLowerCase())
      : type === "integer" || type === "float"
        ? toNumber(text, type)
        : toLeadingNumber(text, type);
  if (json === undefined) return false;
  const start = copies.length;
  copies.text(json);
  fields.setCopy(index, isMissing || type === "boolean" ? JSON_VALUE : NUMBER, start);
  return true;
}

/** The fast path: the value can be copied as it is. */
function isJsonNumber(fields: Fields, index: number, allowsFraction: boolean): boolean {
  const { bytes } = fields.sourceOf(index);
  const start = fields.starts[index]!;
  const end = fields.ends[index]!;
  return numberEnd(bytes, start, end) === end && (allowsFraction || digitsEnd(bytes, start, end) === end);
}

/** Ignores what follows the number. Where Ruby makes 0 of a text without one, this fails. */
function toLeadingNumber(text: string, type: "leading integer" | "leading float"): string | undefined {
  const [number, whole = ""] = LEADING_NUMBER.exec(text.replace(DIGIT_SEPARATOR, "")) ?? [];
  if (number === undefined) return undefined;
  if (type === "leading float") return toNumber(number, "float");
  return /[1-9]/.test(whole) ? toNumber(whole, "integer") : "0";
}

/** Respells `+007` or `.5` for JSON. It works on the text, so no digit is rounded away. */
function toNumber(text: string, type: "integer" | "float"): string | undefined {
  const [matched, sign = "", whole = "", fraction = "", exponent = ""] = DECIMAL.exec(text) ?? [];
  if (matched === undefined || !Number.isFinite(Number(text))) return undefined;
  const integer = sign + (whole.replace(/^0+/, "") || "0");
  if (type === "float") return integer + (fraction && `.${fraction}`) + exponent;
  return exponent === "" && !/[1-9]/.test(fraction) ? integer : undefined;
}

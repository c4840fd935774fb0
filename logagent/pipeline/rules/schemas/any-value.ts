import { quoteNumbers, valueAt } from "../json-line.ts";

/** Encodes a value as OpenTelemetry's `AnyValue`. `rawNumbers` is the same value with its numbers as their original text. */
export function anyValue(value: unknown, rawNumbers: unknown = value): string {
  if (typeof value === "string") return `{"stringValue":${JSON.stringify(value)}}`;
  if (typeof value === "boolean") return `{"boolValue":${value}}`;
  if (typeof value === "number") return numberValue(String(rawNumbers));
  if (typeof value !== "object" || value === null) return "{}";
  const values = Object.entries(value).map(([key, inner]) => {
    const encoded = anyValue(inner, valueAt(rawNumbers, key));
    return Array.isArray(value) ? encoded : `{"key":${JSON.stringify(key)},"value":${encoded}}`;
  });
  return `{"${Array.isArray(value) ? "arrayValue" : "kvlistValue"}":{"values":[${values.join()}]}}`;
}

/** Like {@link anyValue}, for JSON text. */
export function anyValueOfJson(json: string): string {
  return anyValue(JSON.parse(json), JSON.parse(quoteNumbers(json)));
}

/** OTLP/JSON encodes 64-bit integers as strings. A larger integer becomes a string value, so it keeps all its digits. */
export function numberValue(digits: string): string {
  if (!/^-?\d+$/.test(digits)) return `{"doubleValue":${digits}}`;
  const integer = BigInt(digits);
  return BigInt.asIntN(64, integer) === integer ? `{"intValue":"${integer}"}` : anyValue(digits);
}

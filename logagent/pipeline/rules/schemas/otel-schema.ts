import { valueAt } from "../json-line.ts";
import { fromRfc3339, toUnixNano } from "../time/instant.ts";
import { recordAttributesOf, resourceOf, severityMembers, type Values } from "./otel-attributes.ts";
import type { Schema } from "./schema.ts";
import { eventTime, objectBesideText } from "./schema.ts";

/** OpenTelemetry's `LogsData` with one log record, in OTLP/JSON, which encodes 64-bit integers as strings. */
export const otelSchema: Schema = ({ ip, host, path, readAt, fields }) => {
  const headOf = (writer: Values) =>
    `{"resourceLogs":[{"resource":{"attributes":[${keyValues({ "host.name": host, "logagent.ip": ip, ...writer, ...fields }).join()}]},"scopeLogs":[{"scope":{"name":"logagent"},"logRecords":[{`;
  const observed = toUnixNano(fromRfc3339(readAt) ?? { seconds: 0, fraction: "" });
  const fileHead = headOf({});
  const file = keyValues({
    "log.file.path": path,
    "log.file.name": path.slice(path.lastIndexOf("/") + 1),
  }).join();
  return (record) => {
    const { text, offset, pos, part, stamp, message } = record;
    const object = objectBesideText(record);
    const time = eventTime(record);
    const times = `${time === undefined ? "" : `"timeUnixNano":"${toUnixNano(time)}",`}"observedTimeUnixNano":"${observed}"`;
    const attributes =
      message === undefined
        ? [file, keyValue("log.file.record_offset", `{"intValue":"${offset}"}`)]
        : keyValues(recordAttributesOf(message.attributes));
    attributes.push(keyValue("log.record.uid", stringValue(pos)));
    if (stamp !== undefined) attributes.push(keyValue("log.iostream", stringValue(stamp.stream)));
    if (part !== undefined) attributes.push(keyValue("logagent.part", stringValue(part)));
    if (object !== undefined)
      attributes.push(keyValue(object.name, anyValue(object.line.value, object.line.rawNumbers)));
    const head = message === undefined ? fileHead : headOf(resourceOf(message.attributes));
    const severity = message === undefined ? "" : severityMembers(message.attributes);
    return `${head}${times}${severity},"body":${stringValue(text)},"attributes":[${attributes.join()}]}]}]}]}`;
  };
};

function keyValues(values: Values): string[] {
  return Object.entries(values).map(([key, value]) => keyValue(key, anyValue(value, value)));
}

function keyValue(key: string, value: string): string {
  return `{"key":${JSON.stringify(key)},"value":${value}}`;
}

function stringValue(text: string): string {
  return `{"stringValue":${JSON.stringify(text)}}`;
}

/** `rawNumbers` is the same value with its numbers as their original text. */
function anyValue(value: unknown, rawNumbers: unknown): string {
  if (typeof value === "string") return stringValue(value);
  if (typeof value === "boolean") return `{"boolValue":${value}}`;
  if (typeof value === "number") return numberValue(String(rawNumbers));
  if (typeof value !== "object" || value === null) return "{}";
  const values = Object.entries(value).map(([key, inner]) => {
    const encoded = anyValue(inner, valueAt(rawNumbers, key));
    return Array.isArray(value) ? encoded : keyValue(key, encoded);
  });
  return `{"${Array.isArray(value) ? "arrayValue" : "kvlistValue"}":{"values":[${values.join()}]}}`;
}

/** An integer that overflows int64 becomes a string, so it keeps all its digits. */
function numberValue(digits: string): string {
  if (!/^-?\d+$/.test(digits)) return `{"doubleValue":${digits}}`;
  const integer = BigInt(digits);
  return BigInt.asIntN(64, integer) === integer ? `{"intValue":"${integer}"}` : stringValue(digits);
}

import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { valueAt } from "../json-line.ts";
import { fromRfc3339, toUnixNano } from "../time/instant.ts";
import { type Attributes, integerOf, senderOf } from "./attributes.ts";
import { eventTime, objectBesideText, type Schema } from "./schema.ts";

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

/** Indexed by syslog severity (OpenTelemetry Logs Data Model, Appendix B). */
const SEVERITY_NUMBERS = [21, 19, 18, 17, 13, 10, 9, 5];

type Values = Readonly<Record<string, unknown>>;

/** A message's resource attributes, named by the semantic conventions. */
function resourceOf(attributes: Attributes): Values {
  const { app, pid, executable, uid, unit } = attributes;
  return defined({
    "host.name": senderOf(attributes),
    "service.name": app,
    "process.pid": integerOf(pid),
    "process.executable.path": executable,
    "process.user.id": integerOf(uid),
    "systemd.unit.name": unit,
  });
}

/** The `syslog` names are from the Logs Data Model, Appendix A. The `journald` names have no convention. */
function recordAttributesOf(attributes: Attributes): Values {
  return defined({
    "syslog.facility": attributes.facility,
    "syslog.procid": attributes.pid,
    "syslog.msgid": attributes.messageId,
    "syslog.structured_data": attributes.structuredData,
    "network.peer.address": attributes.peer,
    "journald.boot_id": attributes.bootId,
    "journald.fields": attributes.journal,
  });
}

/** JSON members with a leading comma. */
function severityMembers({ priority }: Attributes): string {
  if (priority === undefined) return "";
  return `,"severityNumber":${SEVERITY_NUMBERS[priority]},"severityText":"${PRIORITIES[priority]}"`;
}

function defined(values: Values): Values {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined));
}

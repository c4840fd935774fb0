import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { fromRfc3339, toUnixNano } from "../time/instant.ts";
import { type Attributes, integerOf, SEVERITY_NUMBERS, senderOf } from "./attributes.ts";
import { type Member, otlpKeyValues } from "./layout.ts";
import { type Contents, type NamedAttributes, objectMember, type Schema } from "./schema.ts";
import type { Piece } from "./template.ts";
import { HOST, IP, LINE, OFFSET, ofOrigin, PATH, POS, STREAM, type Value } from "./values.ts";

/** The fields that `normalize` gives these names describe the resource. Loki takes its labels from there. */
const RESOURCE_NAMES = ["host.name", "service.name"];

const FILE_NAME = ofOrigin(({ path }) => path.slice(path.lastIndexOf("/") + 1));
const TIME: readonly Piece[] = ['"timeUnixNano":"', (out, { time }) => time.writeUnixNanos(out), '",'];
const OBSERVED_TIME: Piece = {
  ofOrigin: ({ readAt }) =>
    `"observedTimeUnixNano":"${toUnixNano(fromRfc3339(readAt) ?? { seconds: 0, fraction: "" })}"`,
};

/** OpenTelemetry's `LogsData` with one log record, in OTLP/JSON. The members are the log record's attributes. */
export const otelSchema: Schema = {
  time: "event",
  attributes: (all) => ({ ...resourceAttributes(all), ...recordAttributes(all), ...severity(all) }),
  members(contents) {
    const { input, hasStamp, part, parseError } = contents;
    const ofFile = { "log.file.path": PATH, "log.file.name": FILE_NAME, "log.file.record_offset": OFFSET };
    const own = flat({
      ...(input === "file" ? ofFile : present(contents, recordAttributes)),
      "log.record.uid": POS,
      "log.iostream": hasStamp ? STREAM : undefined,
      "logagent.part": part,
      "logagent.parse_error": parseError,
    });
    return [...own, ...objectMember(contents)];
  },
  serialize(members, contents) {
    const statics = Object.keys(contents.staticFields).map((name) => [
      name,
      ofOrigin(({ fields }) => fields[name]),
    ]);
    const known = {
      ...present(contents, resourceAttributes),
      ...Object.fromEntries(contents.metadata.map(({ path, value }) => [path.join("."), value])),
      ...Object.fromEntries(statics),
    };
    const ofResource = members.filter(
      ({ path: [name = "", ...inner], field }) =>
        field !== undefined &&
        field !== name &&
        inner.length === 0 &&
        RESOURCE_NAMES.includes(name) &&
        !(name in known),
    );
    const resource = {
      "host.name": HOST,
      "logagent.ip": IP,
      ...Object.fromEntries(ofResource.map(({ path, value }) => [path[0], value])),
      ...known,
    };
    return [
      '{"resourceLogs":[{"resource":{"attributes":',
      ...otlpKeyValues(flat(resource)),
      '},"scopeLogs":[{"scope":{"name":"logagent"},"logRecords":[{',
      ...(contents.hasTime ? TIME : []),
      OBSERVED_TIME,
      ...coreFields(members, contents),
      ',"attributes":',
      ...otlpKeyValues(members.filter((one) => one.core === undefined && !ofResource.includes(one))),
      "}]}]}]}",
    ];
  },
};

/** The log record's own fields. Those that `normalize` has found win over the message's priority and the line. */
function coreFields(members: readonly Member[], contents: Contents): readonly Piece[] {
  const found = (name: Member["core"]) => members.find(({ core }) => core === name)?.value;
  const level = found("level");
  const isLineBody = contents.hasLine && !members.some(({ core }) => core === "message");
  const ofPriority = present(contents, severity);
  const fields = {
    severityNumber:
      level?.severityNumber === undefined ? ofPriority.severityNumber?.json : [level.severityNumber],
    severityText: (level ?? ofPriority.severityText)?.json,
    body: (isLineBody ? LINE : found("message"))?.otlp,
    traceId: found("traceId")?.json,
    spanId: found("spanId")?.json,
  };
  return Object.entries(fields).flatMap(([name, value]) =>
    value === undefined ? [] : [`,"${name}":`, ...value],
  );
}

/** Attribute names contain dots, but are not nested. */
function flat(values: Readonly<Record<string, Value | undefined>>): readonly Member[] {
  return Object.entries(values).map(([name, value]) => ({ path: [name], value }));
}

/** The attributes that `group` names and the record has. */
function present(
  { attributes }: Contents,
  group: (all: Attributes) => NamedAttributes,
): Readonly<Record<string, Value>> {
  const names = group({});
  return Object.fromEntries(
    [...attributes].flatMap(([name, value]) => (value !== undefined && name in names ? [[name, value]] : [])),
  );
}

/** Named by the semantic conventions. */
function resourceAttributes(attributes: Attributes): NamedAttributes {
  const { app, pid, executable, uid, unit } = attributes;
  return {
    "host.name": senderOf(attributes),
    "service.name": app,
    "process.pid": integerOf(pid),
    "process.executable.path": executable,
    "process.user.id": integerOf(uid),
    "systemd.unit.name": unit,
  };
}

/** The `syslog` names are from the Logs Data Model, Appendix A. The `journald` names have no convention. */
function recordAttributes(attributes: Attributes): NamedAttributes {
  const { facility, pid, messageId, structuredData, peer, bootId, journal } = attributes;
  return {
    "syslog.facility": facility,
    "syslog.procid": pid,
    "syslog.msgid": messageId,
    "syslog.structured_data": structuredData,
    "network.peer.address": peer,
    "journald.boot_id": bootId,
    "journald.fields": journal,
  };
}

function severity(attributes: Attributes): NamedAttributes {
  const { priority } = attributes;
  return {
    severityNumber: SEVERITY_NUMBERS[priority ?? -1],
    severityText: PRIORITIES[priority ?? -1],
  };
}

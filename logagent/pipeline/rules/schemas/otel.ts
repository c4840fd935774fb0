import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { fromRfc3339, toUnixNano } from "../time/instant.ts";
import { integerOf, senderOf } from "./attributes.ts";
import { type Member, otlpKeyValues } from "./layout.ts";
import { type Contents, objectMember, type Schema } from "./schema.ts";
import type { Piece } from "./template.ts";
import { HOST, IP, LINE, OFFSET, ofOrigin, PATH, POS, STREAM, type Value } from "./values.ts";

/** Indexed by syslog severity (OpenTelemetry Logs Data Model, Appendix B). */
const SEVERITY_NUMBERS = [21, 19, 18, 17, 13, 10, 9, 5];

/** Named by the semantic conventions. */
const RESOURCE_ATTRIBUTES: Schema["attributes"] = {
  "host.name": senderOf,
  "service.name": ({ app }) => app,
  "process.pid": ({ pid }) => integerOf(pid),
  "process.executable.path": ({ executable }) => executable,
  "process.user.id": ({ uid }) => integerOf(uid),
  "systemd.unit.name": ({ unit }) => unit,
};

/** The `syslog` names are from the Logs Data Model, Appendix A. The `journald` names have no convention. */
const RECORD_ATTRIBUTES: Schema["attributes"] = {
  "syslog.facility": ({ facility }) => facility,
  "syslog.procid": ({ pid }) => pid,
  "syslog.msgid": ({ messageId }) => messageId,
  "syslog.structured_data": ({ structuredData }) => structuredData,
  "network.peer.address": ({ peer }) => peer,
  "journald.boot_id": ({ bootId }) => bootId,
  "journald.fields": ({ journal }) => journal,
};

const SEVERITY: Schema["attributes"] = {
  severityNumber: ({ priority }) => SEVERITY_NUMBERS[priority ?? -1],
  severityText: ({ priority }) => PRIORITIES[priority ?? -1],
};

const FILE_NAME = ofOrigin(({ path }) => path.slice(path.lastIndexOf("/") + 1));
const TIME: readonly Piece[] = ['"timeUnixNano":"', (out, { time }) => time.writeUnixNanos(out), '",'];
const OBSERVED_TIME: Piece = {
  ofOrigin: ({ readAt }) =>
    `"observedTimeUnixNano":"${toUnixNano(fromRfc3339(readAt) ?? { seconds: 0, fraction: "" })}"`,
};

/** OpenTelemetry's `LogsData` with one log record, in OTLP/JSON. The members are the log record's attributes. */
export const otelSchema: Schema = {
  time: "event",
  attributes: { ...RESOURCE_ATTRIBUTES, ...RECORD_ATTRIBUTES, ...SEVERITY },
  members(contents) {
    const { input, hasStamp, part, parseError } = contents;
    const ofFile = { "log.file.path": PATH, "log.file.name": FILE_NAME, "log.file.record_offset": OFFSET };
    const own = flat({
      ...(input === "file" ? ofFile : present(contents, RECORD_ATTRIBUTES)),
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
    const resource = {
      "host.name": HOST,
      "logagent.ip": IP,
      ...present(contents, RESOURCE_ATTRIBUTES),
      ...Object.fromEntries(statics),
    };
    return [
      '{"resourceLogs":[{"resource":{"attributes":',
      ...otlpKeyValues(flat(resource)),
      '},"scopeLogs":[{"scope":{"name":"logagent"},"logRecords":[{',
      ...(contents.hasTime ? TIME : []),
      OBSERVED_TIME,
      ...Object.entries(present(contents, SEVERITY)).flatMap(([name, { json }]) => [`,"${name}":`, ...json]),
      ',"body":',
      ...LINE.otlp,
      ',"attributes":',
      ...otlpKeyValues(members),
      "}]}]}]}",
    ];
  },
};

/** Attribute names contain dots, but are not nested. */
function flat(values: Readonly<Record<string, Value | undefined>>): readonly Member[] {
  return Object.entries(values).map(([name, value]) => ({ path: [name], value }));
}

function present({ attributes }: Contents, some: Schema["attributes"]): Readonly<Record<string, Value>> {
  return Object.fromEntries(
    [...attributes].flatMap(([name, value]) => (value !== undefined && name in some ? [[name, value]] : [])),
  );
}

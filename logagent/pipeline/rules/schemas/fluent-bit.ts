import { JOURNAL_FIELDS, journalMembers } from "./journal-fields.ts";
import { member } from "./layout.ts";
import { objectMember, type Schema, staticMembers } from "./schema.ts";
import type { Writer } from "./template.ts";
import { constant, LINE, STAMP, STREAM, type Value } from "./values.ts";

const writeSeconds: Writer = (out, { time }) => time.writeUnixSeconds(out);
const UNIX_SECONDS: Value = { json: [writeSeconds], otlp: ['{"doubleValue":', writeSeconds, "}"] };
const LINE_NAMES = { file: "log", journal: "MESSAGE", syslog: "message" };

/** The names in Fluent Bit's syslog parsers, which produce only strings. */
const SYSLOG_FIELDS: Schema["attributes"] = {
  pri: ({ priority, facility }) =>
    priority === undefined || facility === undefined ? undefined : String(facility * 8 + priority),
  host: ({ host }) => host,
  ident: ({ app }) => app,
  pid: ({ pid }) => pid,
  msgid: ({ messageId }) => messageId,
  extradata: ({ structuredData }) => structuredData,
};

/** What Fluent Bit's Kafka output writes with `format json` and its default `timestamp_key`. */
export const fluentBitSchema: Schema = {
  time: "always",
  attributes: { ...JOURNAL_FIELDS, ...SYSLOG_FIELDS },
  members(contents) {
    const { input, staticFields, hasStamp, part, parseError, attributes } = contents;
    return [
      member("@timestamp", UNIX_SECONDS),
      ...(hasStamp ? [member("time", STAMP), member("stream", STREAM), member("_p", constant("F"))] : []),
      ...(input === "journal" ? journalMembers(contents) : []),
      ...(input === "syslog"
        ? Object.keys(SYSLOG_FIELDS).map((name) => member(name, attributes.get(name)))
        : []),
      member(LINE_NAMES[input], LINE),
      ...staticMembers(staticFields),
      member("part", part),
      member("parse_error", parseError),
      ...objectMember(contents),
    ];
  },
};

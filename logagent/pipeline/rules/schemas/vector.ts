import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { integerOf, senderOf } from "./attributes.ts";
import { JOURNAL_FIELDS, journalMembers } from "./journal-fields.ts";
import { member } from "./layout.ts";
import { objectMember, type Schema, staticMembers } from "./schema.ts";
import { constant, HOST, LINE, PATH, STREAM, TIME } from "./values.ts";

const SOURCE_TYPES = { file: "file", journal: "journald", syslog: "syslog" };
/** Indexed by the facility codes of RFC 5424 §6.2.1. */
const FACILITIES = [
  ..."kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clockd".split(" "),
  ...Array.from({ length: 8 }, (_, index) => `local${index}`),
];

const SYSLOG_FIELDS: Schema["attributes"] = {
  appname: ({ app }) => app,
  facility: ({ facility }) => FACILITIES[facility ?? -1],
  hostname: ({ host }) => host,
  msgid: ({ messageId }) => messageId,
  procid: ({ pid }) => integerOf(pid) ?? pid,
  severity: ({ priority }) => PRIORITIES[priority ?? -1],
  source_ip: ({ peer }) => peer,
  structured_data: ({ structuredData }) => structuredData,
};

/** What Vector's Kafka sink writes with the `json` codec and the default log schema. */
export const vectorSchema: Schema = {
  time: "always",
  attributes: { host: senderOf, ...JOURNAL_FIELDS, ...SYSLOG_FIELDS },
  members(contents) {
    const { input, staticFields, hasStamp, part, parseError, attributes } = contents;
    return [
      ...(input === "file" ? [member("file", PATH)] : []),
      ...(input === "journal" ? journalMembers(contents) : []),
      ...(input === "syslog"
        ? Object.keys(SYSLOG_FIELDS).map((name) => member(name, attributes.get(name)))
        : []),
      member("host", attributes.get("host") ?? HOST),
      member("message", LINE),
      member("source_type", constant(SOURCE_TYPES[input])),
      ...(hasStamp ? [member("stream", STREAM)] : []),
      member("timestamp", TIME),
      ...staticMembers(staticFields),
      member("part", part),
      member("parse_error", parseError),
      ...objectMember(contents),
    ];
  },
};

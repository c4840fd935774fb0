// The names follow the sources in vectordotdev/vector 0.58, with the default log namespace.
import { compileGroups } from "../../../../base/patterns/linear-pattern.ts";
import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { POD_VARIABLES, podPattern } from "../../../../conf/collect/pod-variables.ts";
import { pathVariables } from "../path-variables.ts";
import { type Attributes, integerOf } from "./attributes.ts";
import { journalFields } from "./journal-fields.ts";
import { type Member, member } from "./layout.ts";
import { type NamedAttributes, objectMember, type Schema, staticMembers } from "./schema.ts";
import { constant, HOST, LINE, ofOrigin, PATH, STREAM, TIME } from "./values.ts";

const SOURCE_TYPES = { file: "file", journal: "journald", syslog: "syslog" };
const POD_NAMES = { pod_name: "pod", pod_namespace: "namespace", container_name: "container" };
/** Indexed by the facility codes of RFC 5424 §6.2.1. */
const FACILITIES = [
  ..."kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clockd".split(" "),
  ...Array.from({ length: 8 }, (_, index) => `local${index}`),
];

/** What Vector's Kafka sink writes with the `json` codec. */
export const vectorSchema: Schema = {
  time: "always",
  attributes: (attributes, input) => (input === "journal" ? ofJournal(attributes) : ofSyslog(attributes)),
  members(contents) {
    const { input, entryPath, staticFields, hasStamp, part, parseError, attributes } = contents;
    const pod = hasStamp ? podMembers(entryPath) : [];
    return [
      ...(input === "file" ? [member("file", PATH)] : []),
      member("host", attributes.get("host") ?? HOST),
      ...(contents.metadata.length > 0 ? contents.metadata : pod),
      member("message", LINE),
      member("source_type", constant(pod.length > 0 ? "kubernetes_logs" : SOURCE_TYPES[input])),
      ...(hasStamp ? [member("stream", STREAM)] : []),
      member("timestamp", TIME),
      ...staticMembers(staticFields),
      member("part", part),
      member("parse_error", parseError),
      ...objectMember(contents),
      // A sender chooses some of these names, so they come last.
      ...[...attributes].flatMap(([name, value]) => (name === "host" ? [] : { path: [name], value })),
    ];
  },
};

/** The pod metadata that the kubelet's path contains. Empty if the entry's path is elsewhere. */
function podMembers(entryPath: string): readonly Member[] {
  const text = podPattern(entryPath, POD_VARIABLES);
  if (text === undefined) return [];
  const pattern = compileGroups(text);
  return Object.entries(POD_NAMES).map(([name, variable]) =>
    member(
      `kubernetes.${name}`,
      ofOrigin(({ path }) => pathVariables(pattern, path)?.get(variable) ?? null),
    ),
  );
}

function ofJournal(attributes: Attributes): NamedAttributes {
  const { _HOSTNAME: host, ...others } = journalFields(attributes);
  const asText = (value: unknown) => (Array.isArray(value) ? JSON.stringify(value) : value);
  return Object.fromEntries(
    Object.entries({ host, ...others }).map(([name, value]) => [name, asText(value)]),
  );
}

/** Each element of the structured data is a top-level object. */
function ofSyslog({
  host,
  peer,
  priority,
  facility,
  app,
  pid,
  messageId,
  structuredData = {},
}: Attributes): NamedAttributes {
  const header = {
    host: host ?? peer,
    appname: app,
    facility: FACILITIES[facility ?? -1],
    hostname: host,
    msgid: messageId,
    procid: integerOf(pid) ?? pid,
    severity: PRIORITIES[priority ?? -1],
    source_ip: peer,
  };
  const elements = Object.entries(structuredData).map(([id, parameters]) => [
    // RFC 5424 §6.3.2 allows no space in an ID, so this name is free.
    Object.hasOwn(header, id) ? `${id} (structured data)` : id,
    parameters,
  ]);
  return { ...header, ...Object.fromEntries(elements) };
}

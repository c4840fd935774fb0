// Which parsed field `normalize` puts where. The names are those of ECS and of OpenTelemetry's semantic conventions.
import type { Parse } from "./parse/parse-field.ts";

/** What every backend looks for in a record, with its name in ECS. */
export const CORE_FIELDS = {
  message: "message",
  level: "log.level",
  traceId: "trace.id",
  spanId: "span.id",
} as const;
export type CoreField = keyof typeof CORE_FIELDS;
/** Their names in an OTLP log record. */
export const OTEL_CORE_FIELDS: Readonly<Record<CoreField, readonly string[]>> = {
  message: ["body"],
  level: ["severityText", "severityNumber"],
  traceId: ["traceId"],
  spanId: ["spanId"],
};
export const CORE_NAMES: readonly CoreField[] = ["message", "level", "traceId", "spanId"];

/** The part or form of a field's value that a name gets. A value that has no such part is not mapped. */
export type Extraction =
  | "text"
  | "not object"
  | "integer"
  | "known"
  | "ip"
  | "host"
  | "host ip"
  | "port"
  | "path"
  | "query"
  | "version"
  | "file"
  | "line"
  | "outcome";

export interface Mapping {
  readonly from: string;
  readonly to: string;
  /** Undefined for the value as it is. */
  readonly extraction: Extraction | undefined;
}

interface NormalizeRules extends Readonly<Partial<Record<`${CoreField}Field`, string | undefined>>> {
  readonly normalize?: boolean | undefined;
  readonly schema?: string | undefined;
  readonly parse?: Parse | undefined;
  readonly dropFields?: readonly string[] | undefined;
}

/** These hold both IDs and more: W3C's header, Spring Boot's layout, and the scopes of Microsoft.Extensions.Logging. */
export const TRACE_CONTEXTS = ["traceparent", "correlation", "Scopes"];

const idNames = (kind: string, Kind: string) => [
  ...[`${kind}_id`, `${kind}Id`, `${kind}ID`, `${kind}id`, `${kind}.id`, `${Kind}Id`, `${Kind}ID`],
  // Python's OpenTelemetry instrumentation, GELF and Serilog.
  ...[`otel${Kind}ID`, `_${kind}_id`, `@${kind.slice(0, 2)}`, `Properties.${Kind}Id`],
  // Logback, Log4j 2 and Loguru.
  ...["mdc", "contextMap", "record.extra"].flatMap((map) => [`${map}.${kind}_id`, `${map}.${kind}Id`]),
  ...TRACE_CONTEXTS,
];

/** In order of preference. A rendered message precedes its template, and a level's name precedes its number. */
const COMMON_NAMES: Readonly<Record<CoreField, readonly string[]>> = {
  message: [
    ...["formattedMessage", "message", "msg", "@message", "short_message", "record.message"],
    ...["RenderedMessage", "@m", "MessageTemplate", "@mt", "Message", "M", "event"],
  ],
  level: [
    ...[
      "levelname",
      "level_name",
      "log.level",
      "level",
      "severity",
      "severity_text",
      "lvl",
      "loglevel",
      "log_level",
    ],
    ...["@level", "@l", "LogLevel", "Level", "L", "record.level.name", "levelno", "severity_number"],
  ],
  traceId: idNames("trace", "Trace"),
  spanId: idNames("span", "Span"),
};

/** An empty name means that the schema has none. */
type Row = readonly [from: string, ecs: string, otel: string, extraction?: Extraction];

const PID: Row = ["pid", "process.pid", "process.pid"];
const TID: Row = ["tid", "process.thread.id", "thread.id"];
const SOURCE: readonly Row[] = [
  ["source", "log.origin.file.name", "code.file.path", "file"],
  ["source", "log.origin.file.line", "code.line.number", "line"],
];
const ACCESS: readonly Row[] = [
  ["vhost", "url.domain", "server.address", "host"],
  ["vhost", "url.port", "server.port", "port"],
  ["client", "source.address", "client.address"],
  ["client", "source.ip", "", "ip"],
  ["user", "user.name", "user.name"],
  ["method", "http.request.method", "http.request.method"],
  ["uri", "url.original", ""],
  ["uri", "", "url.path", "path"],
  ["uri", "", "url.query", "query"],
  ["protocol", "http.version", "network.protocol.version", "version"],
  ["status", "http.response.status_code", "http.response.status_code"],
  ["bytes", "http.response.body.bytes", "http.response.body.size"],
  ["referer", "http.request.referrer", "http.request.header.referer"],
  ["user_agent", "user_agent.original", "user_agent.original"],
  ["forwarded_for", "", "http.request.header.x-forwarded-for"],
  ["tls_protocol", "tls.version", "tls.protocol.version", "version"],
  ["tls_cipher", "tls.cipher", "tls.cipher"],
];

const PRESET_ROWS: Readonly<Record<NonNullable<Parse["preset"]>, readonly Row[]>> = {
  json: [],
  logfmt: [],
  nginx: ACCESS,
  apache: ACCESS,
  "nginx-error": [PID, TID],
  "apache-error": [
    ...[PID, TID, ...SOURCE],
    ["module", "log.logger", ""],
    ["os_error", "error.message", ""],
    ["client", "source.address", "client.address", "host"],
    ["client", "source.ip", "", "host ip"],
    ["client", "source.port", "client.port", "port"],
  ],
  syslog: [
    PID,
    ["pri", "log.syslog.priority", ""],
    ["facility", "log.syslog.facility.name", ""],
    ["hostname", "log.syslog.hostname", "host.name"],
    ["app", "process.name", "service.name"],
    ["procid", "log.syslog.procid", "syslog.procid"],
    ["msgid", "log.syslog.msgid", "syslog.msgid"],
  ],
  java: [
    ...[PID, ...SOURCE],
    ["thread", "process.thread.name", "thread.name"],
    ["logger", "log.logger", ""],
    ["method", "log.origin.function", "code.function.name"],
    ["stack_trace", "error.stack_trace", "exception.stacktrace"],
    ["application", "service.name", "service.name"],
  ],
  klog: [PID, ...SOURCE],
  auditd: [
    ["node", "host.hostname", "host.name"],
    ["type", "event.action", "event.name"],
    ["serial", "event.sequence", ""],
    ["res", "event.outcome", "", "outcome"],
    ["success", "event.outcome", "", "outcome"],
    ["pid", "process.pid", "process.pid", "integer"],
    ["ppid", "process.parent.pid", "process.parent_pid", "integer"],
    ["comm", "process.name", "process.executable.name"],
    ["exe", "process.executable", "process.executable.path"],
    ["cwd", "process.working_directory", "process.working_directory"],
    ["uid", "user.id", "user.id"],
    ["UID", "user.name", "user.name"],
    ["euid", "user.effective.id", ""],
    ["gid", "user.group.id", ""],
    ["acct", "user.target.name", ""],
    ["addr", "source.address", "client.address", "known"],
    ["addr", "source.ip", "", "ip"],
    ["message", "auditd.message", ""],
  ],
};

/** These formats have no message, so one is made of the fields that say what happened. */
export const SUMMARY_FIELDS: Readonly<Partial<Record<NonNullable<Parse["preset"]>, readonly string[]>>> = {
  nginx: ["method", "uri", "request", "status"],
  apache: ["method", "uri", "request", "status"],
  auditd: ["type", "op", "seresult", "message", "acct", "exe", "name", "res"],
};

/** ECS's top-level objects. Elasticsearch rejects a document that has any other value under such a name. */
const ECS_OBJECTS =
  "agent client cloud container data_stream destination device dll dns ecs email entity error event faas file gen_ai group host http labels log network observer orchestrator organization package process registry related rule server service source span threat tls trace transaction url user user_agent volume vulnerability";
/** Where such a value goes instead, if not into `labels`. */
const ECS_TEXT_MEMBERS: Readonly<Record<string, string>> = {
  client: "client.address",
  error: "error.message",
  event: "event.action",
  server: "server.address",
  service: "service.name",
  url: "url.original",
  user: "user.name",
  user_agent: "user_agent.original",
};

/** The parsed fields that may hold a core field, in order of preference. */
export function coreSources(rules: NormalizeRules, core: CoreField): readonly string[] {
  const named = rules[`${core}Field`];
  const preset = rules.parse?.preset;
  if (named !== undefined) return [named];
  // auditd's `message` is only the words between its pairs.
  if (preset === "auditd") return [];
  return core === "level" && preset === "syslog" ? [...COMMON_NAMES.level, "pri"] : COMMON_NAMES[core];
}

/** The new names of an entry's parsed fields, apart from the core fields. */
export function fieldMappings({ parse, schema }: NormalizeRules): readonly Mapping[] {
  const ofPreset = (parse?.preset === undefined ? [] : PRESET_ROWS[parse.preset])
    .map(([from, ecs, otel, extraction]) => ({ from, to: schema === "ecs" ? ecs : otel, extraction }))
    .filter(({ to }) => to !== "");
  if (schema !== "ecs" || parse?.target !== undefined) return ofPreset;
  const displaced = ECS_OBJECTS.split(" ")
    .filter((name) => !ofPreset.some(({ from }) => from === name))
    .map(
      (from): Mapping => ({ from, to: ECS_TEXT_MEMBERS[from] ?? `labels.${from}`, extraction: "not object" }),
    );
  return [...ofPreset, ...displaced];
}

/** The parsed fields from which `normalize` may fill a name that passes the test. */
export function normalizedSources(
  rules: NormalizeRules,
  isMeant: (name: string) => boolean,
): readonly string[] {
  if (rules.normalize !== true) return [];
  const cores = CORE_NAMES.filter((core) =>
    rules.schema === "ecs" ? isMeant(CORE_FIELDS[core]) : OTEL_CORE_FIELDS[core].some(isMeant),
  );
  const mapped = fieldMappings(rules).flatMap(({ from, to }) => (isMeant(to) ? from : []));
  return [...new Set([...cores.flatMap((core) => coreSources(rules, core)), ...mapped])];
}

/** `dropFields`, and the names that the same fields would have without `normalize`. */
export function droppedWithSources(rules: NormalizeRules): readonly string[] {
  const { parse, dropFields = [] } = rules;
  const sources = normalizedSources(rules, (to) =>
    dropFields.some((name) => `${to}.`.startsWith(`${name}.`)),
  );
  return [
    ...dropFields,
    ...sources.map((name) => (parse?.target === undefined ? name : `${parse.target}.${name}`)),
  ];
}

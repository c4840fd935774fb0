import { type FieldIssue, type Parsed, parseFields, shownValue } from "../schema/field-issues.ts";
import { fieldForAlias, isOneEditAway } from "../schema/suggestions.ts";
import { UTF_8 } from "./encodings.ts";
import { type Entry, entrySchema, journalEntrySchema, syslogEntrySchema } from "./entry.ts";
import { journalField, journalPath, PRIORITIES } from "./inputs/journal.ts";
import { listenField, syslogField, syslogPath } from "./inputs/syslog.ts";
import { isSection, MESSAGE_SOURCES, type MessageSource, messageSourceOf } from "./raw-entry.ts";

const SCHEMAS = { path: entrySchema, journal: journalEntrySchema, syslog: syslogEntrySchema };
/** Values for the file fields that journal and syslog entries cannot set. */
const UNUSED = { excludePaths: [], encoding: UTF_8, from: "beginning" as const };

/** Parses an entry of any kind, applying defaults and deriving its `path`. */
export function parseEntry(written: unknown): Parsed<Entry> {
  if (!isSection(written)) return parseFields(entrySchema, written);
  const kindIssue = inputKindIssue(written);
  if (kindIssue !== undefined) return { kind: "invalid", issues: [kindIssue] };
  const parsed = parseKind(written);
  if (parsed.kind === "valid") return parsed;
  return { kind: "invalid", issues: parsed.issues.map((issue) => sourceIssue(issue, written)) };
}

/** The schema for a raw entry's input kind. */
export function schemaOfEntry(written: unknown) {
  return SCHEMAS[messageSourceOf(written) ?? "path"];
}

function parseKind(written: unknown): Parsed<Entry> {
  switch (messageSourceOf(written)) {
    case "journal":
      return withPath(parseFields(journalEntrySchema, written), ({ journal }) => journalPath(journal));
    case "syslog":
      return withPath(parseFields(syslogEntrySchema, written), ({ syslog }) => syslogPath(syslog));
    case undefined:
      return parseFields(entrySchema, written, { otherNames: MESSAGE_SOURCES });
  }
}

function withPath<Fields>(parsed: Parsed<Fields>, pathOf: (fields: Fields) => string) {
  if (parsed.kind === "invalid") return parsed;
  return { kind: "valid" as const, value: { ...UNUSED, ...parsed.value, path: pathOf(parsed.value) } };
}

/** An entry before validation. */
type RawEntry = Readonly<Record<string, unknown>>;

const SOURCE_FIELDS = { journal: Object.keys(journalField.shape), syslog: Object.keys(syslogField.shape) };
const EXAMPLES = {
  journal: '"journal": {} for the whole journal, or "journal": {"units": ["nginx.service"]}',
  syslog: '"syslog": {"listen": "udp://0.0.0.0:5514"}',
};
/** A protocol, host and port, each optional. */
const LOOSE_ADDRESS = /^(?:([a-z]+):\/*)?(.*?)(?:(?:^|:)(\d+))?\/?$/i;
/** TLS options, which other shippers put next to the address. */
const CERTIFICATE_FIELD = /^(?:tls|ssl|cert|key|ca)/i;

/** Checks that an entry names exactly one input kind. Other errors depend on the kind, so this runs first. */
function inputKindIssue(written: RawEntry): FieldIssue | undefined {
  const [first, second] = ["path", ...MESSAGE_SOURCES].filter((name) => name in written);
  if (second !== undefined) {
    const sentence = `it has "${first}" and "${second}", expected one of "path", "journal" and "syslog"`;
    const isFolder = first === "path" && second === "journal";
    const hint = isFolder ? 'the folder of a journal is "journal.directory"' : "make an entry for each";
    return { path: [second], sentence: `${sentence}: ${hint}` };
  }
  if (first === undefined) return Object.entries(written).flatMap(misnamedSource)[0];
  const meant = first === "path" ? sourceInText(written.path) : undefined;
  if (meant === undefined) return undefined;
  const sentence = `field "path" is ${shownValue(written.path)}, expected an absolute path: in place of it write ${EXAMPLES[meant]}`;
  return { path: ["path"], sentence };
}

/** Adds a suggested fix to a schema issue in a journal or syslog entry, where the intent is clear. */
function sourceIssue(issue: FieldIssue, written: RawEntry): FieldIssue {
  const source = messageSourceOf(written);
  if (source === undefined) return issue;
  const [outer = "", inner, ...deeper] = issue.path.map(String);
  const value = written[source];
  if (outer !== source) return { ...issue, sentence: misplacedField(outer, { source, issue }) };
  if (!isSection(value)) {
    const sentence = `field "${source}" is ${shownValue(value)}, expected an object: write ${objectFor(source, value)}`;
    return { ...issue, sentence };
  }
  if (inner === undefined || deeper.length > 0) return issue;
  if (!SOURCE_FIELDS[source].includes(inner))
    return { ...issue, sentence: misplacedInside(inner, { source, issue }) };
  const meant = meantValue(inner, value[inner]);
  return meant === undefined ? issue : { ...issue, sentence: `${issue.sentence}: write ${meant}` };
}

/** Detects `"journald": {…}`, `"type": "syslog"`, and `"units": […]` outside its object. */
function misnamedSource([name, value]: readonly [string, unknown]): readonly FieldIssue[] {
  if (name in entrySchema.shape) return [];
  const unknown = (hint: string) => [
    { path: [name], sentence: `unknown field ${JSON.stringify(name)}${hint}` },
  ];
  const named = sourceNamed(name);
  if (named !== undefined) return unknown(`, did you mean "${named}"?`);
  const meant = { units: "journal" as const, listen: "syslog" as const }[name] ?? sourceInText(value);
  return typeof meant === "string" ? unknown(`: write ${EXAMPLES[meant]}`) : [];
}

function sourceNamed(name: string): MessageSource | undefined {
  const other = fieldForAlias(name, MESSAGE_SOURCES);
  return MESSAGE_SOURCES.find((source) => source === other || isOneEditAway(source, name.toLowerCase()));
}

/** `journald`, `journal:nginx.service`, `udp://0.0.0.0:514` */
function sourceInText(text: unknown): MessageSource | undefined {
  const [, word] = (typeof text === "string" && /^([a-z]+)(?::|$)/i.exec(text)) || [];
  if (word === undefined) return undefined;
  return /^(?:tcp|udp|tls)$/i.test(word) ? "syslog" : sourceNamed(word);
}

interface Found {
  readonly source: MessageSource;
  readonly issue: FieldIssue;
}

function misplacedField(name: string, { source, issue }: Found): string {
  if (SOURCE_FIELDS[source].includes(name)) return `field "${name}" belongs inside "${source}"`;
  if (!issue.isUnknownField || issue.path.length > 1 || !(name in entrySchema.shape)) return issue.sentence;
  const what = name === "from" ? "files and the journal" : "files";
  return `field "${name}" is only for ${what}, expected none beside "${source}"`;
}

function misplacedInside(name: string, { source, issue }: Found): string {
  const unknown = `unknown field ${JSON.stringify(`${source}.${name}`)}`;
  if (source === "syslog" && CERTIFICATE_FIELD.test(name))
    return `${unknown}: certificates stand under syslog.tls in the agent's own file, and "listen" begins with tls://`;
  const isOuter = name !== "path" && name in entrySchema.shape;
  return isOuter ? `${unknown}: "${name}" belongs beside "${source}"` : issue.sentence;
}

function objectFor(source: MessageSource, value: unknown): string {
  if (value === false) return `"off": true beside "${source}": {…} to turn an entry off`;
  const name = source === "journal" ? "units" : "listen";
  const isUnit = typeof value === "string" && value.includes(".") && !value.includes("/");
  const meant = source === "syslog" ? listensFor(value)[0] : [isUnit ? [value] : value].find(Array.isArray);
  return meant === undefined ? EXAMPLES[source] : `"${source}": ${JSON.stringify({ [name]: meant })}`;
}

/** The value that was probably intended, as JSON. */
function meantValue(name: string, value: unknown): string | undefined {
  switch (name) {
    case "units":
    case "identifiers":
      if (Array.isArray(value) && value.length === 0) return `no "${name}" to ship those of all`;
      return typeof value === "string" ? JSON.stringify(value.split(/[\s,]+/).filter(Boolean)) : undefined;
    case "priority":
      return /^[0-7]$/.test(String(value)) ? JSON.stringify(PRIORITIES[Number(value)]) : undefined;
    case "listen":
      return (
        listensFor(value)
          .map((listen) => JSON.stringify(listen))
          .join(" or ") || undefined
      );
    default:
      return undefined;
  }
}

/** The valid addresses that `514`, `:514`, `udp://*:514`, `tcp://::1:514` or `tls://0.0.0.0` could mean. */
function listensFor(value: unknown): readonly string[] {
  if (typeof value !== "string" && typeof value !== "number") return [];
  const text = String(value)
    .trim()
    .replace(/^localhost:/i, "127.0.0.1:");
  const [, scheme, written = "", port = scheme === "tls" ? "6514" : "514"] = LOOSE_ADDRESS.exec(text) ?? [];
  const isBareIpv6 = written.includes(":") && !written.startsWith("[");
  const host = written === "" || written === "*" ? "0.0.0.0" : isBareIpv6 ? `[${written}]` : written;
  const protocols = scheme === undefined ? ["udp", "tcp"] : [scheme];
  return protocols.flatMap((protocol) => listenField.safeParse(`${protocol}://${host}:${port}`).data ?? []);
}

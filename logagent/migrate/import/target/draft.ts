import { isAbsolute, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type Condition, LINE_FIELD, PATH_FIELD } from "../../../../conf/collect/conditions.ts";
import { encodingNamed } from "../../../../conf/collect/encodings.ts";
import { RELATED_KINDS, relatedLabels } from "../../../../conf/collect/metadata-fields.ts";
import type { Parse } from "../../../../conf/collect/parse/parse-field.ts";
import { POD_VARIABLES, podPattern } from "../../../../conf/collect/pod-variables.ts";
import { stringsIn } from "../../../../conf/collect/static-fields.ts";
import { formatVariables } from "../../../../conf/collect/variables.ts";
import { type Scope, Unsupported } from "../source/options.ts";
import type { Sink } from "./kafka.ts";
import { Parsing } from "./parsing.ts";
import { conditionsOf, fieldsIn, matchingFailures, not, operandsOf, type Predicate } from "./predicates.ts";
import { type Path, RecordModel, type SchemaFields } from "./record.ts";

export type Schema = "filebeat" | "fluent-bit" | "vector";

/** The fields of an entry that converters set directly. */
export interface Settings {
  path?: string;
  journal?: {
    readonly units?: readonly string[] | undefined;
    readonly identifiers?: readonly string[] | undefined;
    readonly directory?: string | undefined;
  };
  syslog?: { readonly listen: string };
  topic?: string;
  from?: "end" | undefined;
  excludePaths?: readonly string[];
  archives?: true;
  ignoreOlderThanSeconds?: number | undefined;
  encoding?: string | undefined;
  container?: "auto" | "docker" | "cri" | "none" | undefined;
  docker?: true;
  containerTimeField?: string;
  offsetField?: string;
  timestampFormat?: "iso8601";
  kubernetes?: {
    readonly selector?: string | undefined;
    annotations?: readonly string[];
    namespaceMetadata?: object;
    nodeMetadata?: object;
    readonly status?: true;
    readonly parsers?: { readonly annotation: string; readonly byName: Readonly<Record<string, Parse>> };
  };
  redact?: readonly Readonly<Record<"pattern" | "replacement", string>>[];
  template?: string;
  maxLineBytes?: number;
  rateLimit?: { readonly linesPerSecond: number };
  multiline?: Readonly<Record<string, string | number | undefined>>;
  timeField?: string;
  timePattern?: string | undefined;
  timeZone?: string | undefined;
  key?: string;
  partitioner?: "round-robin" | undefined;
  customHeaders?: Readonly<Record<string, string>>;
}

export const SYSLOG_ZONE_NOTE =
  "with `timeZone`, a timestamp in the text of a message can replace that of its header";

export const OLD_FILE_NOTE = "once an old file is written to again, its earlier lines are shipped too";

/** The path of the file, in `fields` and `key`. */
export const FILE_PATH = formatVariables(["file"]);

/** The records of one path, journal or port on their way to one Kafka output. A draft becomes an entry. */
export class Draft {
  /** Gets the verdict if the finished entry is invalid. */
  readonly input: Scope;
  /** Regular expressions for excluded paths that no glob can express. The entry still owns those files, and drops their lines. */
  readonly droppedPaths: string[] = [];
  readonly sink: Sink;
  readonly schema: Schema;
  readonly settings: Settings;
  readonly record: RecordModel;
  readonly parsing: Parsing;
  /** A key that is the same for all records. The key becomes a variable, because `key` takes no constants. */
  constantKey: string | undefined;
  /** The old shipper saves positions that `logagent take-over` can read. */
  hasState: boolean;
  /** The old shipper reads a file that is a symlink. */
  followsSymlinks = true;
  /** The option whose `multiline` may join ordinary lines that the old shipper kept apart. */
  inexactJoin: Scope | undefined;

  #format: "json" | "raw" | "nothing" = "json";
  /** A regular expression for the whole path, whose groups are variables. */
  #pathPattern: string | undefined;
  readonly #exclude: string[] = [];
  #include: readonly string[] = [];
  readonly #excludeWhen: Condition[] = [];
  #includeWhen: readonly Condition[] = [];
  readonly #dropped: Predicate[] = [];
  readonly #routes: { readonly topic: string; readonly when: Condition }[] = [];

  constructor(start: {
    readonly input: Scope;
    readonly sink: Sink;
    readonly schema: Schema;
    readonly settings: Settings;
    /** The old shipper's name for the line. */
    readonly lineKey: string;
  }) {
    this.input = start.input;
    this.sink = start.sink;
    this.settings = start.settings;
    this.schema = start.schema;
    const { path, journal, syslog } = start.settings;
    this.hasState = path !== undefined;
    const name = start.schema !== "fluent-bit" || syslog ? "message" : journal ? "MESSAGE" : "log";
    this.record = new RecordModel({ name, path: [start.lineKey] });
    this.parsing = new Parsing(this.record, () => this.testedNames);
  }

  /** Converts a step that may add fields. Later steps can't rely on the model if that fails. */
  step(scope: Scope, convert: (scope: Scope) => void): void {
    if (!scope.succeeds(convert)) this.record.apply({ kind: "addUnknown" });
  }

  addFromSchema(fields: SchemaFields): void {
    for (const [name, details] of Object.entries(fields))
      this.record.apply({ kind: "add", name, ...details });
  }

  /** The option that names the files, or the whole input if the config only implies them. */
  get pathOption(): Scope {
    const paths = this.input.either("paths", "path", "include", "containers.ids", "containers.paths");
    return this.settings.path !== undefined && paths.options.some(({ file }) => file !== "")
      ? paths
      : this.input;
  }

  /** The fields that the filters and routes test. */
  get testedNames(): string[] {
    return [...this.#includeWhen, ...this.#excludeWhen, ...this.#routes.map(({ when }) => when)].flatMap(
      Object.keys,
    );
  }

  /** Whether a filter, route or variable depends on the form of the file's path. */
  get inspectsPath(): boolean {
    return this.#pathPattern !== undefined || this.testedNames.includes(PATH_FIELD);
  }

  get isParsed(): boolean {
    return this.parsing.option !== undefined;
  }

  /** `pattern` must match the whole path of every file. The pattern's named groups become variables. */
  capturePath(pattern: string): void {
    if (this.#pathPattern !== undefined) throw new Unsupported("an entry has only one `pathPattern`");
    this.#pathPattern = pattern;
  }

  /** Like {@link drop}, but also for lines that fail to parse, if the predicate reads their text or a default. */
  filter(predicate: Predicate, scope: Scope): void {
    const readsFailures = fieldsIn(predicate).some(({ name }) => name === LINE_FIELD);
    const failures = readsFailures ? matchingFailures(this.record, predicate) : [];
    this.drop(predicate, scope, failures.length > 0 ? "a malformed JSON object or a split line" : undefined);
    this.#excludeWhen.push(...without(failures, this.#excludeWhen));
  }

  /** Drops the records that match. `scope` has the options that ask for it, and `exempt` describes what stays anyway. */
  drop(predicate: Predicate, scope: Scope, exempt = "a line that fails to parse"): void {
    this.#dropped.push(predicate);
    if (!this.#isLineIntact && this.#readsText(predicate))
      scope.mark("differs", "filters see the text as it was before `replace` changed it");
    for (const one of operandsOf("or", predicate)) {
      if (typeof one === "boolean") {
        if (one) this.#format = "nothing";
        if (one) scope.mark("converted", `it drops every line of ${this.input.key}, which gets no entry`);
      } else if (one.kind === "line" && this.#isLineIntact) this.#exclude.push(one.pattern);
      else if (one.kind === "not") this.#keepOnly(one.operand, scope, exempt);
      else if (one.kind === "and" && one.operands.every(isNegation))
        this.#keepOnly({ kind: "or", operands: one.operands.map(not) }, scope, exempt);
      else this.#excludeWhen.push(...conditionsOf(one));
    }
  }

  /** Whether an earlier filter drops exactly these records. */
  hasDropped(predicate: Predicate): boolean {
    return this.#isLineIntact && this.#dropped.some((one) => isDeepStrictEqual(one, predicate));
  }

  route(predicate: Predicate, topic: string): void {
    const conditions = conditionsOf(predicate);
    const failures = without(matchingFailures(this.record, predicate), conditions);
    this.#routes.push(...[...conditions, ...failures].map((when) => ({ topic, when })));
  }

  limitRate(linesPerSecond: number, scope: Scope): void {
    if (!(Number.isFinite(linesPerSecond) && linesPerSecond > 0))
      throw new Unsupported("the rate is not a positive number");
    const earlier = this.settings.rateLimit?.linesPerSecond ?? linesPerSecond;
    this.settings.rateLimit = { linesPerSecond: Math.ceil(Math.min(earlier, linesPerSecond)) };
    scope.mark(
      "differs",
      "each entry reads at most this fast, before its filters, and delays the excess instead of dropping it",
    );
  }

  /** Ships the value of this field instead of a JSON object. */
  shipOnly(path: Path): void {
    if (this.record.find(path)?.kind !== "line")
      throw new Unsupported("a raw record can only be the whole line, not a parsed or static field");
    if (this.#format === "json") this.#format = "raw";
  }

  /** A field's value for a topic or key, or undefined if no record has the field. */
  textOf(path: Path): string | undefined {
    const origin = this.record.find(path);
    if (origin === undefined) return undefined;
    this.record
      .chosenBy(path)
      ?.mark(
        "unsupported",
        `converted in part: the output ignores a line's own ${path.join(".")}, which may change its topic or key`,
      );
    if (origin.kind === "static" && typeof origin.value !== "object") return String(origin.value);
    if (origin.kind === "schema" && origin.text !== undefined) return origin.text;
    throw new Unsupported(`${path.join(".")} varies between records: list the topics in \`routes\``);
  }

  /** Returns false if no record has the field. */
  setKeyField(path: Path): boolean {
    const origin = this.record.find(path);
    if (origin === undefined) return false;
    if (origin.kind === "parsed") this.settings.key = `field:${origin.name}`;
    else if (origin.kind === "static" || (origin.kind === "schema" && origin.text !== undefined))
      this.setKey(this.textOf(path) ?? "");
    else throw new Unsupported(`logagent cannot use ${path.join(".")} as the key`);
    return true;
  }

  setKey(text: string): void {
    if (text.includes("${")) this.settings.key = text === FILE_PATH ? "path" : text;
    else this.constantKey = text;
  }

  get hasKey(): boolean {
    return this.settings.key !== undefined || this.constantKey !== undefined;
  }

  /** The entry without its `sinks`, or undefined if it would ship nothing. */
  entry(): Record<string, unknown> | undefined {
    const {
      path,
      journal,
      topic,
      timeField,
      timePattern,
      timeZone,
      containerTimeField,
      offsetField,
      timestampFormat,
      ...settings
    } = this.settings;
    if (this.#format === "nothing" || topic === undefined) return undefined;
    this.#omitUnusedWatches();
    if (this.#dependsOnText)
      this.inexactJoin?.mark(
        "unsupported",
        "converted in part: a line that only resembles part of a trace joins the line before it, which can change what later steps drop, route or remove",
      );
    const shape =
      this.#format === "json"
        ? {
            ...this.#jsonShape(),
            containerTimeField,
            offsetField,
            timestampFormat,
            ...(timeField || timeZone ? { timeField, timePattern, timeZone } : { lineTime: false }),
          }
        : { format: "raw", parse: this.parsing.option };
    const usesPath = stringsIn([shape, settings.key]).some((text) => text.includes(FILE_PATH));
    // An entry with its own `pathPattern` gets no pod variables from the agent.
    const ofPod = settings.kubernetes && podPattern(path ?? "", POD_VARIABLES);
    const anyPath = ofPod ? `.*${ofPod}|.*` : ".*";
    const optional = {
      pathPattern: usesPath || this.#pathPattern ? `^(?P<file>${this.#pathPattern ?? anyPath})$` : undefined,
      include: this.#include,
      exclude: this.#exclude,
      includeWhen: this.#includeWhen,
      excludeWhen: this.#excludeWhen,
      routes: this.#routes,
      ...shape,
    };
    return {
      path,
      journal,
      topic,
      ...settings,
      ...this.#podParsers(),
      ...withoutEmpty(optional),
      headers: false,
    };
  }

  #readsText(predicate: Predicate): boolean {
    if (typeof predicate === "boolean") return false;
    if (predicate.kind === "line") return true;
    if (predicate.kind === "field")
      return predicate.name === LINE_FIELD || this.record.tested.has(predicate.name);
    const operands = predicate.kind === "not" ? [predicate.operand] : predicate.operands;
    return operands.some((one) => this.#readsText(one));
  }

  /** Filters see the line before `redact` changes it. */
  get #isLineIntact(): boolean {
    return this.settings.redact === undefined;
  }

  /** Whether a step selects records by their text, or names parsed fields. Skipping empty lines doesn't count. */
  get #dependsOnText(): boolean {
    return (
      [...this.#include, ...this.#exclude].some((pattern) => pattern !== "^$") ||
      this.testedNames.includes(LINE_FIELD) ||
      this.record.tested.size + this.record.parsedNames.length > 0
    );
  }

  /** A pod's parser replaces the entry's whole `parse`, so it needs the rules of the later steps too. */
  #podParsers(): Pick<Settings, "kubernetes"> {
    const { kubernetes } = this.settings;
    if (kubernetes?.parsers === undefined) return {};
    const pairs = Object.entries(kubernetes.parsers.byName);
    const byName = Object.fromEntries(
      pairs.map(([name, parse]) => [name, this.parsing.withLaterRules(parse)]),
    );
    return { kubernetes: { ...kubernetes, parsers: { ...kubernetes.parsers, byName } } };
  }

  /** Each watch needs a further permission. */
  #omitUnusedWatches(): void {
    const shipped = this.#format === "json" ? this.record.fields : [];
    for (const kind of RELATED_KINDS) {
      const isShipped = shipped.some(({ origin }) => origin.kind === "schema" && origin.needs === kind);
      if (!isShipped && !this.testedNames.some((name) => name.startsWith(relatedLabels(kind))))
        delete this.settings.kubernetes?.[`${kind}Metadata`];
    }
  }

  #jsonShape(): object {
    const staticParent = this.schema === "filebeat" ? ["fields"] : [];
    const { parse, ...rules } = this.record.rules(staticParent, this.input);
    return {
      schema: this.schema,
      parse: this.parsing.option && { ...this.parsing.option, ...parse },
      ...rules,
    };
  }

  #keepOnly(predicate: Predicate, scope: Scope, exempt: string): void {
    const alternatives = operandsOf("or", predicate);
    const patterns = alternatives.flatMap((one) =>
      typeof one !== "boolean" && one.kind === "line" ? one.pattern : [],
    );
    if (patterns.length === alternatives.length && this.#include.length === 0 && this.#isLineIntact) {
      this.#include = patterns;
      return;
    }
    if (this.isParsed) scope.mark("differs", `${exempt} is shipped, not dropped`);
    if (this.#includeWhen.length > 0) {
      this.#excludeWhen.push(...conditionsOf(not(predicate)));
      return;
    }
    this.#includeWhen = conditionsOf(predicate);
    if (this.#includeWhen.length === 0) this.drop(true, scope);
  }
}

/** Converts a glob of a shipper in which braces are literal. A relative one starts at `directory`. */
export function convertGlob(glob: string, scope: Scope, directory: string): string {
  if (/^[a-z]:[\\/]|^\\\\/i.test(glob)) throw new Unsupported("logagent doesn't run on Windows");
  const escaped = glob.trim().replace(/(?<![\\$])\{([^{}]*,[^{}]*)\}/g, "\\{$1\\}");
  if (!isAbsolute(escaped))
    scope.mark("differs", "a relative path now starts at the config's directory, not the working directory");
  return resolve(directory, escaped);
}

/** For a shipper that decompresses the files that its glob matches. */
export function convertGzip(glob: string, scope: Scope): Pick<Settings, "archives"> {
  if (glob.endsWith("*"))
    scope.mark(
      "differs",
      "logagent reads a gzip file only to finish a rotated log, unless you set `archives`",
    );
  if (!glob.endsWith(".gz")) return {};
  scope.mark("differs", "the archives that are there at the cut-over may be shipped again");
  return { archives: true };
}

export function convertEncoding(scope: Scope): string | undefined {
  const label = scope.text()?.toLowerCase().replace(/-bom$/, "");
  if (label === undefined || ["plain", "utf-8", "utf8", "auto"].includes(label)) return undefined;
  if (encodingNamed(label) === undefined) throw new Unsupported("logagent doesn't know this encoding");
  return label;
}

function without(conditions: readonly Condition[], known: readonly Condition[]): Condition[] {
  return conditions.filter((one) => !known.some((other) => isDeepStrictEqual(one, other)));
}

function isNegation(predicate: Predicate): boolean {
  return typeof predicate !== "boolean" && predicate.kind === "not";
}

function withoutEmpty(object: object): object {
  const isEmpty = (value: unknown) => typeof value === "object" && Object.keys(value ?? {}).length === 0;
  return Object.fromEntries(Object.entries(object).filter(([, value]) => !isEmpty(value)));
}

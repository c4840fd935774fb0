/**
 * The JSON Schemas in schemas/. They must accept every file that the parsers accept and the manual describes, so they
 * allow the alternative spellings of YAML values, and skip rules that depend on the host or its environment.
 *
 * For compatibility with editors they use draft-07, refer to no other file, and have no `$ref` with siblings, which
 * draft-07 ignores. Patterns work with and without the `u` flag. `markdownDescription` and `patternErrorMessage` are
 * extensions of VS Code and yaml-language-server, which other validators ignore.
 */
import { schemaOf } from "../../conf/collect/entry.ts";
import { type KINDS, MESSAGE_SOURCES } from "../../conf/collect/inputs/kinds.ts";
import { ENTRIES_MAX } from "../../conf/collect/parse-config.ts";
import { BOOLEAN_WORDS, type Unit, unitOfField } from "../../conf/schema/coerce.ts";
import { agentOptions, allEntryFields, fleetOptions, type Option, optionAt } from "./config-options.ts";

type Schema = Readonly<Record<string, unknown>>;

/** Which parser reads the value. Only the two for YAML coerce scalars, and each does so differently. */
type Dialect = "agent" | "fleet" | "json";

/** Checks that are functions in the zod schemas, which zod cannot convert. */
interface Rules {
  /** For strings, or the items of a list. Keyed by dotted path. */
  readonly patterns: Readonly<Record<string, Pick<Option, "pattern" | "expected">>>;
  /** Further keywords, by dotted path. With `[]` at its end, they are for the items of a list. */
  readonly keywords: Readonly<Record<string, Schema>>;
}

interface Place extends Rules {
  readonly dialect: Dialect;
  readonly path: readonly string[];
}

const DRAFT = "http://json-schema.org/draft-07/schema#";

const HOST_PORT = String.raw`(\[[0-9a-fA-F:.]+\]|[^\s:/\[\]]+):[0-9]{1,5}`;
const VARIABLE = String.raw`\$\{[^{},]+\}`;
const KEY_TEMPLATE = { pattern: "%s", expected: "a key that contains %s" };
const ABSOLUTE_GLOB = { pattern: `^(/|${VARIABLE})`, expected: "an absolute path or glob" };

const TOPIC = {
  pattern: `^([A-Za-z0-9._-]|${VARIABLE})+$`,
  expected: "a topic name with the characters a-z A-Z 0-9 . _ -",
};

const AGENT_RULES: Rules = {
  patterns: {
    "store.endpoints": {
      pattern: `^((https?://)?${HOST_PORT}/?|unixs?:///.+)$`,
      expected: "http://host:port, https://host:port, unix:///path or unixs:///path",
    },
    "store.key": KEY_TEMPLATE,
    "store.statusKey": KEY_TEMPLATE,
    "sink.brokers": { pattern: `^${HOST_PORT}$`, expected: "host:port" },
    http: { pattern: `^(${HOST_PORT}|${anyCase(["off", "no", "false"])})$`, expected: "host:port, or off" },
  },
  keywords: {},
};

const ENTRY_RULES: Rules = {
  patterns: {
    topic: TOPIC,
    "routes.topic": TOPIC,
    excludePaths: ABSOLUTE_GLOB,
    key: {
      pattern: `^(none|path|field:.+)$|${VARIABLE}`,
      expected: "none, path, field:<name>, or a string with variables",
    },
    "syslog.listen": {
      pattern: `^${anyCase(["tcp", "udp", "tls"])}://${HOST_PORT}$|${VARIABLE}`,
      expected: "tcp://, udp:// or tls:// with an IP address and a port",
    },
  },
  keywords: {
    multiline: { oneOf: ["preset", "start", "continuation", "end"].map((name) => ({ required: [name] })) },
    parse: { oneOf: ["preset", "pattern", "grok", "columns"].map((name) => ({ required: [name] })) },
    "redact[]": { oneOf: ["pattern", "preset", "fields"].map((name) => ({ required: [name] })) },
    rateLimit: { minProperties: 1 },
  },
};

const NUMBER = String.raw`\+?[0-9][0-9_]*(\.[0-9]*)?([eE]\+?[0-9]+)?|0[xo][0-9a-fA-F]+`;
const DURATION = "([0-9.][0-9_.]* *(ns|us|µs|ms|s|m|h) *)+|[0-9]+ *d";
/** The strings that `readNumber` converts. */
const NUMBER_SPELLINGS: Readonly<Record<Unit, Schema>> = {
  none: matching({ pattern: `^(${NUMBER})$`, expected: "an integer" }),
  ms: matching({ pattern: `^(${NUMBER}|${DURATION})$`, expected: "milliseconds, or a duration such as 10s" }),
  s: matching({ pattern: `^(${NUMBER}|${DURATION})$`, expected: "seconds, or a duration such as 1m" }),
  bytes: matching({
    pattern: `^(${NUMBER}|[0-9][0-9_.]* *([kKmMgGtT][iI][bB]?|[bB]))$`,
    expected: "bytes, or a size in binary units such as 64MiB",
  }),
};

export function agentEditorSchema(): Schema {
  return {
    $schema: DRAFT,
    title: "logagent agent config",
    description: "The host's own settings: the store, the output, and the files that the agent may read.",
    ...schemaFor(agentOptions(), { ...AGENT_RULES, dialect: "agent", path: [] }),
  };
}

export function collectEditorSchema(): Schema {
  return {
    $schema: DRAFT,
    title: "logagent collect config",
    description: "The logs to ship, and the topics to ship them to.",
    type: "array",
    maxItems: ENTRIES_MAX,
    items: entrySchema("json"),
  };
}

export function fleetEditorSchema(): Schema {
  const file = fleetOptions();
  const place: Place = { patterns: {}, keywords: {}, dialect: "fleet", path: [] };
  const field = (path: string) => schemaFor(optionAt(file, path), place);
  // An item may be an alias of a list, which the parser flattens.
  const list = (path: string, item: Schema) => ({
    ...described(optionAt(file, path)),
    type: "array",
    items: { anyOf: [item, { type: "array", items: item }] },
  });
  const name = (path: string) => field(path).items as Schema;
  const entry = { $ref: "#/definitions/entry" };
  const map = (path: string, names: string, properties: Schema) => ({
    ...described(optionAt(file, path)),
    type: ["object", "null"],
    propertyNames: matching(optionAt(file, names).items ?? {}),
    additionalProperties: { type: ["object", "null"], properties, additionalProperties: false },
  });
  return {
    $schema: DRAFT,
    title: "logagent fleet file",
    description: "The groups, hosts and collect configs of a fleet, for logctl plan and logctl apply.",
    type: "object",
    properties: {
      revision: field("revision"),
      groups: map("groups", "hosts.groups", {
        members: list("groups.members", name("groups.members")),
        collect: list("groups.collect", entry),
      }),
      hosts: map("hosts", "groups.members", {
        groups: list("hosts.groups", name("hosts.groups")),
        collect: list("hosts.collect", entry),
      }),
    },
    patternProperties: { "^x-": { description: "Ignored by logctl. Use it to define YAML anchors." } },
    additionalProperties: false,
    definitions: { entry: entrySchema("fleet") },
  };
}

/**
 * One object with the fields of all input kinds, narrowed by conditions. With `oneOf`, an editor would report the
 * errors of whichever kind it guesses.
 */
function entrySchema(dialect: Dialect): Schema {
  const fields = allEntryFields();
  const names = Object.keys(fields).filter((name) => name !== "off");
  const has = (name: string) => ({ required: [name] });
  const onlyFieldsOf = (kind: (typeof KINDS)[number]) => {
    const others = names.filter((name) => !(name in schemaOf(kind).entry.shape));
    return { properties: Object.fromEntries(others.map((name) => [name, false])) };
  };
  const isTrue =
    dialect === "json"
      ? { const: true }
      : { anyOf: [{ const: true }, matching({ pattern: `^${anyCase(BOOLEAN_WORDS.true)}$` })] };
  return {
    ...schemaFor({ type: "object", properties: fields }, { ...ENTRY_RULES, dialect, path: [] }),
    allOf: [
      unless({ anyOf: MESSAGE_SOURCES.map(has) }, has("path")),
      // A disabled entry needs no topic, and may name a journal or syslog entry by its derived path.
      unless(
        { ...has("off"), properties: { off: isTrue } },
        {
          ...has("topic"),
          properties: { path: matching(ABSOLUTE_GLOB) },
          dependencies: Object.fromEntries(MESSAGE_SOURCES.map((kind) => [kind, onlyFieldsOf(kind)])),
        },
      ),
    ],
  };
}

function schemaFor(option: Option, place: Place): Schema {
  return {
    ...described(option),
    default: option.default,
    ...constraints(option, place),
    ...place.keywords[place.path.join(".")],
  };
}

function constraints(option: Option, place: Place): Schema {
  const { dialect, path } = place;
  switch (option.type) {
    case "string":
      return stringConstraints({ ...option, ...place.patterns[path.join(".")] }, dialect);
    case "boolean": {
      if (dialect === "json") return { type: "boolean" };
      const words = [...BOOLEAN_WORDS.true, ...BOOLEAN_WORDS.false];
      const spelled = matching({ pattern: `^${anyCase(words)}$`, expected: "true or false" });
      // With `anyOf`, yaml-language-server would garble the description.
      if (dialect === "fleet") return { ...spelled, type: ["boolean", "string"] };
      return { ...spelled, type: ["boolean", "string", "integer"], minimum: 0, maximum: 1 };
    }
    case "integer": {
      const range = { type: "integer", minimum: option.minimum, maximum: option.maximum };
      if (dialect !== "agent") return range;
      return { ...range, ...NUMBER_SPELLINGS[unitOfField(path.at(-1) ?? "")], type: ["integer", "string"] };
    }
    case "array": {
      const { minItems, maxItems, items = { type: "string" } } = option;
      // The agent also reads a list from a comma-separated string.
      const type = dialect === "agent" ? ["array", "string"] : "array";
      return {
        type,
        minItems,
        maxItems,
        items: { ...constraints(items, place), ...place.keywords[`${path.join(".")}[]`] },
      };
    }
    case "object":
      return objectConstraints(option, place);
    case "number":
      return { type: "number" };
    case undefined:
      return { anyOf: option.anyOf?.map((one) => constraints(one, place)) };
    default:
      return option.type satisfies never;
  }
}

function stringConstraints(option: Option, dialect: Dialect): Schema {
  if (option.enum !== undefined) {
    const listed = { type: "string", enum: option.enum };
    if (dialect !== "agent") return listed;
    const expected = `one of ${option.enum.join(", ")}`;
    return { anyOf: [listed, matching({ pattern: `^${anyCase(option.enum)}$`, expected })] };
  }
  const text = { ...matching(option), minLength: option.minLength, maxLength: option.maxLength };
  if (dialect === "json") return text;
  // An editor parses `007` as a number and `true` as a boolean, whereas our parsers keep the text. Listing these
  // types in `type` would make editors suggest true and false for every string.
  const accepts = (sample: string) => new RegExp(option.pattern ?? "", "u").test(sample);
  const types = [
    ...(accepts("1") ? ["number"] : []),
    ...(accepts("false") || accepts("true") ? ["boolean"] : []),
  ];
  return types.length === 0 ? text : unless({ type: types }, text);
}

function objectConstraints({ properties, required, additionalProperties }: Option, place: Place): Schema {
  const child = (name: string): Place => ({ ...place, path: [...place.path, name] });
  const isAgent = place.dialect === "agent";
  if (properties === undefined) {
    const values = constraints(additionalProperties || { type: "string" }, child("*"));
    // The agent also reads a map from `name=value,name=value`.
    return { type: isAgent ? ["object", "string", "null"] : "object", additionalProperties: values };
  }
  return {
    // A section whose options are all commented out is null.
    type: isAgent ? ["object", "null"] : "object",
    properties: Object.fromEntries(
      Object.entries(properties).map(([name, option]) => [name, schemaFor(option, child(name))]),
    ),
    required,
    additionalProperties: false,
  };
}

function described({ description }: Option): Schema {
  if (!description?.includes("`")) return { description };
  return { description: description.replaceAll("`", ""), markdownDescription: description };
}

function matching({ pattern, expected }: Pick<Option, "pattern" | "expected">): Schema {
  return {
    type: "string",
    pattern: pattern?.replaceAll(String.raw`\P{Cc}`, String.raw`[^\x00-\x1f\x7f-\x9f]`),
    patternErrorMessage: expected && `Expected ${expected}`,
  };
}

function unless(condition: Schema, otherwise: Schema): Schema {
  return { if: condition, else: otherwise };
}

/** JSON Schema has no flag for case-insensitive patterns. */
function anyCase(words: readonly string[]): string {
  return `(${words.map((word) => word.replace(/[a-z]/g, (char) => `[${char}${char.toUpperCase()}]`)).join("|")})`;
}

/** The options of the three config files as plain data, from which the reference and the editor schemas are built. */
import { stringify } from "yaml";
import { z } from "zod";
import { invariant } from "../../base/invariant.ts";
import { agentConfigSchema } from "../../conf/agent/config.ts";
import { offField, schemaOf } from "../../conf/collect/entry.ts";
import { KINDS, type Kind } from "../../conf/collect/inputs/kinds.ts";
import { type Unit, unitOfField } from "../../conf/schema/coerce.ts";
import { fleetFileSchema } from "../../ctl/fleet/plan/fleet-file.ts";

/** The subset of JSON Schema that zod emits for our schemas. */
export interface Option {
  /** Absent if the value may have several types. */
  readonly type?: "string" | "integer" | "number" | "boolean" | "array" | "object";
  readonly anyOf?: readonly Option[];
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly pattern?: string;
  /** What the parser's error says it expected, if `pattern` does not match. */
  readonly expected?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly items?: Option;
  /** The fields of a section. */
  readonly properties?: Readonly<Record<string, Option>>;
  readonly required?: readonly string[];
  /** The values of a map. */
  readonly additionalProperties?: Option | false;
}

export function agentOptions(): Option {
  return optionOf(agentConfigSchema);
}

export function fleetOptions(): Option {
  return optionOf(fleetFileSchema);
}

/** The fields of an entry of one input kind. */
export function entryOptions(kind: Kind): Option {
  return optionOf(schemaOf(kind).entry);
}

/** The fields of all input kinds, and `off`. */
export function allEntryFields(): Readonly<Record<string, Option>> {
  const fields = KINDS.flatMap((kind) => Object.entries(entryOptions(kind).properties ?? {}));
  return { ...Object.fromEntries(fields), off: optionOf(offField) };
}

/** The field that selects an input kind. */
export function sourceField(kind: Kind): string {
  return kind === "file" ? "path" : kind;
}

/** The option at a dotted path. It passes through lists and maps, to their items and values. */
export function optionAt(root: Option, path: string): Option {
  return path.split(".").reduce((parent, name) => {
    const option = sectionOf(parent).properties?.[name];
    invariant(option !== undefined, `there is no option ${path}`);
    return option;
  }, root);
}

/** The items of a list, the values of a map, or else the option itself. */
export function sectionOf(option: Option): Option {
  return option.items ?? (option.additionalProperties || option);
}

/** The type and limits in Markdown, such as "integer, 2 to 1000". */
export function typeText(name: string, option: Option): string {
  switch (option.type) {
    case "string":
      return (
        option.enum
          ?.map((word) => `\`${word}\``)
          .join(", ")
          .replace(/, (?=[^,]*$)/, " or ") ?? "string"
      );
    case "boolean":
    case "number":
      return option.type;
    case undefined:
      return option.anyOf?.map((one) => typeText(name, one)).join(", or ") ?? "any";
    case "integer":
      return `integer, ${rangeText(option, unitOfField(name))}`;
    case "array": {
      const items = option.items?.type === "object" ? "objects" : "strings";
      if (option.maxItems === undefined) return `list of ${items}`;
      return `list of ${option.minItems ?? "up"} to ${option.maxItems} ${items}`;
    }
    case "object":
      return option.properties === undefined ? "map" : "object";
    default:
      return option.type satisfies never;
  }
}

export function inlineYaml(value: unknown): string {
  return stringify(value, { collectionStyle: "flow", flowCollectionPadding: false, lineWidth: 0 }).trimEnd();
}

/** `64 MiB` for an exact multiple of a binary unit. */
export function binarySize(bytes: number): string | undefined {
  const units = ["KiB", "MiB", "GiB", "TiB"];
  const index = units.findLastIndex((_, power) => bytes > 0 && bytes % 1024 ** (power + 1) === 0);
  return index === -1 ? undefined : `${bytes / 1024 ** (index + 1)} ${units[index]}`;
}

function rangeText({ minimum, maximum }: Option, unit: Unit): string {
  const text = (limit = 0) => (unit === "bytes" ? binarySize(limit) : undefined) ?? String(limit);
  return maximum === undefined ? `at least ${text(minimum)}` : `${text(minimum)} to ${text(maximum)}`;
}

function optionOf(schema: z.ZodType): Option {
  const converted = z.toJSONSchema(schema, {
    target: "draft-7",
    // The output side would mark every option with a default as required.
    io: "input",
    unrepresentable: "any",
    override: ({ zodSchema, jsonSchema }) => {
      // zod omits the default of a value that is transformed, and gives each section the default `{}`.
      if (zodSchema instanceof z.ZodDefault) jsonSchema.default = zodSchema.def.defaultValue;
      if (zodSchema instanceof z.ZodPrefault) delete jsonSchema.default;
      if (zodSchema instanceof z.ZodCustom) jsonSchema.type = "string";
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
      if (zodSchema instanceof z.ZodString && jsonSchema.pattern !== undefined) {
        const check = zodSchema.def.checks?.find((one) => one instanceof z.core.$ZodCheckRegex);
        jsonSchema.expected = check?._zod.def.error?.(undefined as never);
      }
    },
  });
  const { $schema: _, ...option } = converted;
  return JSON.parse(JSON.stringify(option), withTypesAsAnyOf) as Option;
}

/** zod writes a union of plain types as a list in `type`. */
function withTypesAsAnyOf(_name: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || !("type" in value) || !Array.isArray(value.type))
    return value;
  const { type: types, ...rest } = value;
  return { ...rest, anyOf: types.map((type: unknown) => ({ type })) };
}

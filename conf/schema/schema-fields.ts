import { z } from "zod";

/** An option that has no nested options. */
export interface LeafField {
  /** For example, ["sink", "brokers"]. */
  readonly path: readonly string[];
  readonly kind: "string" | "number" | "boolean" | "list";
  /** The allowed values, if it is an enum. */
  readonly words: readonly string[] | undefined;
  readonly description: string;
  readonly defaultValue: unknown;
}

export interface TreeField extends Omit<LeafField, "path" | "kind"> {
  readonly name: string;
  readonly kind: LeafField["kind"] | "section";
  readonly isRequired: boolean;
  readonly fields: readonly TreeField[];
}

/** Flattens a schema into its options, in order. */
export function leafFields(schema: z.ZodType, path: readonly string[] = []): LeafField[] {
  const { inner, defaultValue, description } = unwrap(schema);
  if (inner instanceof z.ZodObject) {
    return Object.entries(inner.shape).flatMap(([name, field]) => leafFields(field, [...path, name]));
  }
  return [
    { path, kind: leafKind(inner), words: wordsOf(inner), description: description ?? "", defaultValue },
  ];
}

/** The options of an object schema, as a tree. */
export function fieldTree(schema: z.ZodType): readonly TreeField[] {
  const { inner } = unwrap(schema);
  if (!(inner instanceof z.ZodObject)) return [];
  return Object.entries<z.ZodType>(inner.shape).map(([name, field]) => {
    const { inner: own, defaultValue, description = "" } = unwrap(field);
    const isSection = own instanceof z.ZodObject || own instanceof z.ZodRecord;
    const kind = isSection ? "section" : leafKind(own);
    const isRequired = own === field;
    return {
      name,
      kind,
      words: wordsOf(own),
      description,
      defaultValue: defaultValue ?? field.meta()?.default,
      isRequired,
      fields: fieldTree(own),
    };
  });
}

/** The field names of the object schema at `path`, or none if it is not an object. List indexes are numbers. */
export function fieldNamesAt(schema: z.ZodType, path: readonly PropertyKey[]): readonly string[] {
  let { inner } = unwrap(schema);
  for (const step of path) {
    const next = childSchema(inner, step);
    if (next === undefined) return [];
    inner = unwrap(next).inner;
  }
  return inner instanceof z.ZodObject ? Object.keys(inner.shape) : [];
}

function childSchema(schema: z.ZodType, step: PropertyKey): z.ZodType | undefined {
  if (schema instanceof z.ZodObject) return (schema.shape as Record<PropertyKey, z.ZodType>)[step];
  if (schema instanceof z.ZodArray) return schema.element as z.ZodType;
  if (schema instanceof z.ZodRecord) return schema.valueType as z.ZodType;
  return undefined;
}

function wordsOf(schema: z.ZodType): LeafField["words"] {
  return schema instanceof z.ZodEnum ? schema.options.map(String) : undefined;
}

function leafKind(schema: z.ZodType): LeafField["kind"] {
  if (schema instanceof z.ZodArray) return "list";
  if (schema instanceof z.ZodBoolean) return "boolean";
  return schema instanceof z.ZodNumber ? "number" : "string";
}

interface Unwrapped {
  readonly inner: z.ZodType;
  readonly defaultValue: unknown;
  readonly description: string | undefined;
}

/** Strips the optional and default wrappers. */
function unwrap(schema: z.ZodType): Unwrapped {
  let inner = schema;
  let defaultValue: unknown;
  let description = schema.description;
  while (inner instanceof z.ZodDefault || inner instanceof z.ZodPrefault || inner instanceof z.ZodOptional) {
    if (!(inner instanceof z.ZodOptional)) defaultValue = inner.def.defaultValue;
    inner = inner.unwrap() as z.ZodType;
    description ??= inner.description;
  }
  return { inner, defaultValue, description };
}

/** The editor's reference of entry fields, generated from the schemas. */
import { entrySchema, schemaOf } from "../../../conf/collect/entry.ts";
import { MESSAGE_SOURCES } from "../../../conf/collect/inputs/kinds.ts";
import { fieldTree, type TreeField } from "../../../conf/schema/schema-fields.ts";
import { flowYaml } from "../../../ctl/fleet/plan/flow-yaml.ts";
import type { Field } from "../../protocol/change.ts";

const TYPE_LABELS: Readonly<Record<TreeField["kind"], string>> = {
  string: "text",
  number: "number",
  boolean: "true | false",
  list: "[list]",
  section: "{fields}",
};

/** Not in any schema, because entries with `off` are removed when the lists are merged. */
const OFF: Field = {
  name: "off",
  takes: TYPE_LABELS.boolean,
  description: "Turns off the entry with just this path in the lists that count after this one.",
  usual: "false",
  isRequired: false,
  fields: [],
};

export function entryFields(): readonly Field[] {
  const sources = MESSAGE_SOURCES.flatMap((source) =>
    fieldTree(schemaOf(source).entry).filter(({ name }) => name === source),
  ).map((source) => ({ ...source, isRequired: false }));
  return [...[...fieldTree(entrySchema), ...sources].map(fieldOf), OFF];
}

function fieldOf({ name, kind, words, description, defaultValue, isRequired, fields }: TreeField): Field {
  const usual =
    defaultValue === undefined || typeof defaultValue === "object" ? null : flowYaml(defaultValue);
  const takes = words?.join(" | ") ?? TYPE_LABELS[kind];
  return { name, takes, description, usual, isRequired, fields: fields.map(fieldOf) };
}

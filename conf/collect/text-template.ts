// The `template` of an entry: text with references to the fields of the JSON record.
import { z } from "zod";
import { FIELD_NAME_EXPECTED, isFieldName } from "./parse/parse-field.ts";

const REFERENCES_MAX = 32;
/** Braces that are no part of a reference are text, so a template can itself be JSON. */
const REFERENCE = /\{\{([^{}]*)\}\}/;

export const templateField = z
  .string()
  .max(4096)
  .superRefine((text, context) => {
    const names = templateNames(text);
    const refuse = (message: string) => context.addIssue({ code: "custom", message });
    if (names.length === 0 || names.length > REFERENCES_MAX)
      refuse(`text with 1 to ${REFERENCES_MAX} references, such as "{{host}} {{message}}"`);
    else if (!names.every(isFieldName)) refuse(`${FIELD_NAME_EXPECTED}, in each pair of double braces`);
  });

/** The literal texts and the references, in order. */
export function templateParts(template: string): readonly (string | { readonly name: string })[] {
  return template.split(REFERENCE).map((part, index) => (index % 2 === 0 ? part : { name: part.trim() }));
}

export function templateNames(template = ""): readonly string[] {
  return templateParts(template).flatMap((part) => (typeof part === "string" ? [] : part.name));
}

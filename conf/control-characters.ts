import { redactValue } from "../base/text/redact.ts";
import { type FieldIssue, fieldName, isSecretField, shownValue } from "./schema/field-issues.ts";

/**
 * The texts of a config that have a control character in them. No option means one, but YAML makes them of `"/data\new"`, and a
 * folder with a line end in its name would be made. A password may have what it wants.
 */
export function controlCharacters(value: unknown, path: readonly PropertyKey[] = []): readonly FieldIssue[] {
  if (typeof value === "string") {
    if (!/\p{Cc}/u.test(value) || isSecretField(path)) return [];
    const expected =
      "text without control characters: in double quotes a backslash is written twice, in single quotes once";
    const shown = shownValue(redactValue(value));
    return [{ path, sentence: `field "${fieldName(path)}" is ${shown}, expected ${expected}` }];
  }
  if (Array.isArray(value)) return value.flatMap((item, index) => controlCharacters(item, [...path, index]));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, part]) => controlCharacters(part, [...path, name]));
}

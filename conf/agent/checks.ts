import { redactName } from "../../base/text/redact.ts";
import { type FieldIssue, fieldName, isSecretField } from "../schema/field-issues.ts";

/** YAML joins an over-indented line, or a flow entry after a missing comma, to the value before it. */
const SWALLOWED_PASSWORD = /\spassword\s*[:=]/i;
/** The options that take a login in place of `user:password@`, by the list of addresses. */
const LOGIN_SECTIONS: ReadonlyMap<string, string> = new Map([
  ["store.endpoints", "store"],
  ["sink.brokers", "sink.sasl"],
]);

/**
 * Finds credentials in options of the agent that are not secret. The schema accepts some of these values, and logs, statuses and the
 * doctor would then print them.
 */
export function misplacedCredentials(
  value: unknown,
  path: readonly PropertyKey[] = [],
): readonly FieldIssue[] {
  if (path[0] === "variables" || isSecretField(path)) return [];
  if (typeof value === "object" && value !== null) {
    return Object.entries(value).flatMap(([name, part]) =>
      misplacedCredentials(part, [...path, Array.isArray(value) ? Number(name) : redactName(name)]),
    );
  }
  if (typeof value !== "string") return [];
  const issue = (problem: string) => [{ path, sentence: `field "${fieldName(path)}" ${problem}` }];
  if (SWALLOWED_PASSWORD.test(value))
    return issue(
      'runs on into the field "password": check the indentation, the commas and the space after the colon',
    );
  const section = LOGIN_SECTIONS.get(path.slice(0, 2).join("."));
  if (section === undefined || !value.includes("@") || /^unixs?:/.test(value)) return [];
  return issue(`has credentials in an address: set ${section}.username and ${section}.password instead`);
}

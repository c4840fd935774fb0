import { isIPv4 } from "node:net";
import { printable } from "../../../base/text/printable.ts";
import { isSection } from "../../../conf/collect/raw-entry.ts";

/** Needs no quotes at any place of a YAML text. */
const PLAIN = /^[A-Za-z_/][\w/.*@+-]*$/;
/** No text in YAML 1.2, or in the YAML 1.1 of Python and Ansible. */
const RESERVED = /^(?:null|true|false|yes|no|on|off|y|n)$/i;

/** A value of JSON in one line of YAML. A line that is cut short lacks its bracket, and so is not taken for another value. */
export function flowYaml(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(flowYaml).join(", ")}]`;
  if (!isSection(value)) return typeof value === "string" ? textYaml(value) : JSON.stringify(value);
  const fields = Object.entries(value).map(
    ([name, part]) => `${name === "off" ? name : textYaml(name)}: ${flowYaml(part)}`,
  );
  return `{${fields.join(", ")}}`;
}

function textYaml(text: string): string {
  if ((PLAIN.test(text) && !RESERVED.test(text)) || isIPv4(text)) return text;
  // In single quotes a pattern keeps its backslashes.
  const isPattern = text.includes("\\") && text === printable(text) && text.isWellFormed();
  return isPattern ? `'${text.replaceAll("'", "''")}'` : printable(JSON.stringify(text));
}

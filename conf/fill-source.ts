import { z } from "zod";
import type { MessageEntry } from "./collect/entry.ts";
import { journalField, journalPath } from "./collect/inputs/journal.ts";
import { syslogField, syslogPath } from "./collect/inputs/syslog.ts";
import { asWritten, fillIn, type Variables, variablesIn } from "./collect/variables.ts";
import { type Parsed, parseFields, shownValue } from "./schema/field-issues.ts";

const journalSource = z.object({ journal: journalField });
const syslogSource = z.object({ syslog: syslogField });

export type FilledSource = { readonly entry: MessageEntry } | { readonly refusal: string };

/** The entry with the values of the variables in `journal` or `syslog`, and with the path that they give. The field is checked again. */
export function fillSource(entry: MessageEntry, variables: Variables): FilledSource {
  const source = entry.journal ?? entry.syslog;
  const used = Object.values(source).flat().map(String).flatMap(variablesIn);
  const unknown = used.filter((name) => !variables.has(name.toLowerCase()));
  if (unknown.length > 0) {
    const field = entry.journal === undefined ? "syslog" : "journal";
    const known = asWritten(variables.keys());
    return {
      refusal: `field "${field}" has the unknown variable ${asWritten(unknown.slice(0, 1))}, known are ${known}`,
    };
  }
  if (entry.journal !== undefined) {
    const parsed = parseFields(journalSource, { journal: filled(entry.journal, variables) });
    if (parsed.kind === "invalid") return refused(parsed);
    const { journal } = parsed.value;
    return { entry: { ...entry, journal, path: journalPath(journal) } };
  }
  const listen = withBrackets(fillIn(entry.syslog.listen, variables));
  // The field would let it pass, as one that has yet to get its values.
  if (variablesIn(listen).length > 0)
    return {
      refusal: `with its variables, field "syslog.listen" is ${shownValue(listen)}, expected an address`,
    };
  const parsed = parseFields(syslogSource, { syslog: { ...entry.syslog, listen } });
  if (parsed.kind === "invalid") return refused(parsed);
  const { syslog } = parsed.value;
  return { entry: { ...entry, syslog, path: syslogPath(syslog) } };
}

function filled(fields: object, variables: Variables): object {
  const fill = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(fill);
    return typeof value === "string" ? fillIn(value, variables) : value;
  };
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, fill(value)]));
}

/** One list serves hosts of both families: `${ip}` is an IPv6 address on some, and has no brackets of its own. */
function withBrackets(listen: string): string {
  return listen.replace(/\/\/([\da-f.]*:[\da-f.:]*)(:\d+)$/i, "//[$1]$2").replace(/\[([\d.]+)\]/, "$1");
}

function refused({ issues }: Extract<Parsed<unknown>, { kind: "invalid" }>): FilledSource {
  return { refusal: `with its variables, ${issues.map(({ sentence }) => sentence).join(", and ")}` };
}

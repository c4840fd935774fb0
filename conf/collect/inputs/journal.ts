import { z } from "zod";
import { checkRecordFields, commonFields, recordFields, withFormat } from "../common-fields.ts";

/** Most severe first. The index is the numeric severity in the journal and in syslog (RFC 5424 §6.2.1). */
export const PRIORITIES = ["emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"] as const;
/** journald's persistent storage. */
export const JOURNAL_DIRECTORY_DEFAULT = "/var/log/journal";

/** The maximum number of units, and of identifiers, in one entry. */
const FILTERS_MAX = 64;
/** systemd's limit for unit names. */
const NAME_CHARACTERS_MAX = 255;

const nameField = z
  .string()
  .min(1)
  .max(NAME_CHARACTERS_MAX)
  .regex(/^\P{Cc}*$/u, "a name without control characters");

const unitField = nameField.refine(hasAscendingRanges, "a pattern whose ranges ascend, as [a-z] does");

/** An empty list is rejected: it reads as "none", but would ship everything. */
const filterField = (field: typeof nameField) => z.array(field).min(1).max(FILTERS_MAX).optional();

/** Selects journal messages. A message must pass every filter, so `{}` is the whole journal. */
export const journalField = z.strictObject({
  units: filterField(unitField).describe("As for journalctl --unit."),
  priority: z.enum(PRIORITIES).optional().describe("This priority and the more severe ones."),
  identifiers: filterField(nameField).describe("As for journalctl --identifier."),
  directory: z
    .string()
    .max(4096)
    .regex(/^(?:\/|\$\{)\P{Cc}*$/u, "an absolute path")
    .optional()
    .describe("The folder with the journal's files. Absent: the journal of this machine."),
  name: nameField
    .optional()
    .describe(
      "What the entry is known by. Absent: its filters, so that other filters make another entry, with a place of its own in the journal.",
    ),
});

export const journalEntrySchema = z
  .strictObject({ ...commonFields, ...recordFields })
  .extend({
    journal: journalField.describe("In place of path: messages of the systemd journal. {} is all of it."),
  })
  .superRefine(checkRecordFields)
  .overwrite(withFormat);

export type Journal = z.output<typeof journalField>;

/** The derived path, such as `journal:nginx.service,priority=info`. It does not depend on the filters' order. */
export function journalPath({ name, units = [], identifiers = [], priority, directory }: Journal): string {
  const sorted = (names: readonly string[]) => [...new Set(names)].sort();
  const filters = [
    ...sorted(units),
    ...sorted(identifiers).map((identifier) => `identifier=${identifier}`),
    ...(priority === undefined ? [] : [`priority=${priority}`]),
    ...(directory === undefined ? [] : [`directory=${directory}`]),
  ];
  return `journal:${name ?? (filters.join(",") || "all")}`;
}

function hasAscendingRanges(unit: string): boolean {
  const ranges = [...unit.matchAll(/\[[!^]?([^\]]+)\]/g)].flatMap(([, set = ""]) => set.match(/.-./g) ?? []);
  return ranges.every((range) => range.charCodeAt(0) <= range.charCodeAt(2));
}

import { z } from "zod";
import { checkRecordFields, commonFields, recordFields, withFormat } from "../common-fields.ts";

/** From the gravest on: the place of a word is its number in the journal and in syslog (RFC 5424 §6.2.1). */
export const PRIORITIES = ["emerg", "alert", "crit", "err", "warning", "notice", "info", "debug"] as const;
/** Where journald keeps what outlasts a boot. */
export const JOURNAL_DIRECTORY_DEFAULT = "/var/log/journal";

/** Units, or identifiers, of one entry. */
const FILTERS_MAX = 64;
/** systemd's limit for the name of a unit. */
const NAME_CHARACTERS_MAX = 255;

const nameField = z
  .string()
  .min(1)
  .max(NAME_CHARACTERS_MAX)
  .regex(/^\P{Cc}*$/u, "a name without control characters");

const unitField = nameField.refine(hasAscendingRanges, "a pattern whose ranges ascend, as [a-z] does");

/** An empty list is refused: it reads as "none", and would ship all. */
const filterField = (field: typeof nameField) => z.array(field).min(1).max(FILTERS_MAX).optional();

/** Which messages of the systemd journal an entry ships. A message has to pass each filter that is given; `{}` is the whole journal. */
export const journalField = z.strictObject({
  units: filterField(unitField).describe("As for journalctl --unit."),
  priority: z.enum(PRIORITIES).optional().describe("This priority and the graver ones."),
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

/** `journal:nginx.service,priority=info`. The order in which filters are written does not count. */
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

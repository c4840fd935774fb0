import { z } from "zod";
import { escapeGlob, GlobError } from "../../../base/patterns/glob.ts";
import { shownValue } from "../../schema/field-issues.ts";
import type { Allowed } from "../allow.ts";
import { checkMessageFields, commonFields, recordFields, withFormat } from "../common-fields.ts";
import { type EntryFields, entrySchema } from "./file.ts";
import type { EntryFinding, MessageSchema } from "./input-schema.ts";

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

const unitField = nameField.refine(
  hasAscendingRanges,
  "a pattern with ascending character ranges, such as [a-z]",
);

/** An empty list is rejected: it reads as "none", but would ship everything. */
const filterField = (field: typeof nameField) => z.array(field).min(1).max(FILTERS_MAX).optional();

/** Selects journal messages. A message must pass every filter, so `{}` is the whole journal. */
export const journalField = z.strictObject({
  units: filterField(unitField).describe(
    "Ship only messages of these units, as with `journalctl --unit`. `nginx` means `nginx.service`, and patterns such as `getty@*` are allowed. User units are not supported.",
  ),
  priority: z
    .enum(PRIORITIES)
    .optional()
    .describe(
      "Ship only messages with this priority or a more severe one. Messages without a priority count as `debug`.",
    ),
  identifiers: filterField(nameField).describe(
    "Ship only messages with one of these `SYSLOG_IDENTIFIER` values, as with `journalctl --identifier`.",
  ),
  directory: z
    .string()
    .max(4096)
    .regex(/^(?:\/|\$\{)\P{Cc}*$/u, "an absolute path")
    .optional()
    .describe(
      "Directory of the journal files to read. Defaults to the host's own journal. For a journal namespace, use `/var/log/journal/<machine-id>.<namespace>`. A change restarts the entry at `from`. `allow` in the agent config must cover everything in it (by default, `/var/log/journal/**`).",
    ),
  name: nameField
    .optional()
    .describe(
      'Stable name for the entry, so that it keeps its position in the journal when its filters change. Without a name, changing a filter creates a new entry. With `"from": "end"` and the same topic, that continues where the old one stopped, and otherwise it ships the journal from its beginning.',
    ),
});

const journalEntrySchema = z
  .strictObject({ ...commonFields, ...recordFields, multiline: entrySchema.shape.multiline })
  .extend({
    journal: journalField.describe(
      "Reads the systemd journal instead of files. A message must pass all the filters that are set; `{}` selects the whole journal. The agent skips its own log unless a filter selects it.",
    ),
  })
  .superRefine(checkMessageFields)
  .overwrite(withFormat);

export type Journal = z.output<typeof journalField>;
export type JournalEntry = EntryFields & Source;

interface Source {
  readonly journal: Journal;
}

export const JOURNAL_SCHEMA: MessageSchema<Source> = {
  entry: journalEntrySchema,
  source: z.object({ journal: journalField }),
  noun: "the journal",
  path: ({ journal }) => journalPath(journal),
  warnings: joinedUnits,
  checkAllow: folderInsideAllow,
  hints: {
    example: '"journal": {} for the whole journal, or "journal": {"units": ["nginx.service"]}',
    shorthand: { name: "units", valueFor: unitsFor },
    besidePath: 'use "journal.directory" to set the journal directory',
    duplicate: 'give each entry its own "journal.name"',
    meantValue,
  },
};

/** The derived path, such as `journal:nginx.service,priority=info`. It does not depend on the filters' order. */
function journalPath({ name, units = [], identifiers = [], priority, directory }: Journal): string {
  const sorted = (names: readonly string[]) => [...new Set(names)].sort();
  const filters = [
    ...sorted(units),
    ...sorted(identifiers).map((identifier) => `identifier=${identifier}`),
    ...(priority === undefined ? [] : [`priority=${priority}`]),
    ...(directory === undefined ? [] : [`directory=${directory}`]),
  ];
  return `journal:${name ?? (filters.join(",") || "all")}`;
}

/** Warns about several unit names in one string. */
function joinedUnits({ journal: { units = [] } }: Source): readonly string[] {
  return units
    .filter((unit) => /[\s,]/.test(unit))
    .map(
      (unit) =>
        `field "journal.units" has ${JSON.stringify(unit)}, which is not a valid unit name: write ${asList(unit)}`,
    );
}

/** `journalctl` picks the files, so everything below the folder must be allowed. */
function folderInsideAllow({ journal }: Source, allow: Allowed): EntryFinding {
  const { directory = JOURNAL_DIRECTORY_DEFAULT } = journal;
  const files = `${escapeGlob(directory.replace(/\/+$/, ""))}/**`;
  const result = allow.covers(files);
  const subject = `the journal directory ${shownValue(directory)}`;
  if (result instanceof GlobError) return { refusal: `${subject} is invalid: ${result.why}` };
  if (result) return {};
  const fix = `add ${JSON.stringify(files)} to allow in the agent config`;
  return {
    refusal: `${subject} is not covered by the allow option (${allow.patterns.join(", ")}): ${fix}`,
    isOutsideAllow: true,
  };
}

function unitsFor(written: unknown): unknown {
  if (typeof written === "string" && written.includes(".") && !written.includes("/")) return [written];
  return Array.isArray(written) ? written : undefined;
}

function meantValue(name: string, written: unknown): string | undefined {
  if (name === "priority" && /^[0-7]$/.test(String(written)))
    return JSON.stringify(PRIORITIES[Number(written)]);
  if (name !== "units" && name !== "identifiers") return undefined;
  if (Array.isArray(written) && written.length === 0)
    return `the entry without "${name}" to disable this filter`;
  return typeof written === "string" ? asList(written) : undefined;
}

/** `a, b` becomes `["a","b"]`. */
function asList(names: string): string {
  return JSON.stringify(names.split(/[\s,]+/).filter(Boolean));
}

function hasAscendingRanges(unit: string): boolean {
  const ranges = [...unit.matchAll(/\[[!^]?([^\]]+)\]/g)].flatMap(([, set = ""]) => set.match(/.-./g) ?? []);
  return ranges.every((range) => range.charCodeAt(0) <= range.charCodeAt(2));
}

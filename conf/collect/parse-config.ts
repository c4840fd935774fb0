import { CodedError } from "../../base/errors.ts";
import {
  idleOffEntries,
  type MergedList,
  mergeLists,
  type PlacedEntry,
  type RawList,
} from "../fleet/merge-lists.ts";
import { isSection } from "../schema/coerce.ts";
import { decodeText } from "../schema/decode-text.ts";
import { shownValue } from "../schema/field-issues.ts";
import { findJsonError } from "../schema/json-syntax.ts";
import { lostRedactionWarnings } from "./disabled-entries.ts";
import {
  type Entry,
  entrySchema,
  isFileEntry,
  kindOf,
  listConflicts,
  messageSourceOf,
  schemaOf,
} from "./entry.ts";
import { fieldWarnings } from "./field-rules.ts";
import type { EntryFinding } from "./inputs/input-schema.ts";
import { MESSAGE_SOURCES } from "./inputs/kinds.ts";
import { grokWarnings } from "./parse/grok-warnings.ts";
import { parseEntry } from "./parse-entry.ts";
import type { Variables } from "./variables.ts";
import { ruleWarnings } from "./warnings.ts";

/** The maximum number of entries in a collect config. */
export const ENTRIES_MAX = 10_000;
/** Further issues are only counted in the message. */
const SHOWN_ISSUES_MAX = 10;

/** The fields that an entry of any kind may have. */
export const ENTRY_FIELDS: readonly string[] = [...Object.keys(entrySchema.shape), ...MESSAGE_SOURCES];
/** The entry fields, plus `off`, which disables an entry. */
export const LIST_FIELDS: readonly string[] = [...ENTRY_FIELDS, "off"];

export type EntryCheck = (entry: Entry) => EntryFinding;

/** One reason to reject a config. */
export interface ConfigIssue {
  readonly message: string;
  /** Identifies the issue without entry numbers, which shift when other entries are added or removed. */
  readonly key: string;
  readonly isOutsideAllow?: boolean | undefined;
}

/** An invalid collect config. The message lists the first ten issues. */
export class CollectConfigError extends CodedError<"EBADCONFIG"> {
  readonly issues: readonly ConfigIssue[];

  constructor(issues: readonly ConfigIssue[]) {
    const shown = issues.slice(0, SHOWN_ISSUES_MAX).map(({ message }) => message);
    const more = issues.length - shown.length;
    super(
      "EBADCONFIG",
      `Cannot use collect config: ${shown.join("; ")}${more > 0 ? `; and ${more} more errors` : ""}`,
    );
    this.issues = issues;
  }
}

export interface CollectConfig {
  readonly entries: readonly Entry[];
  /** Each names its entry. */
  readonly warnings: readonly string[];
}

export interface MergedConfig extends CollectConfig {
  /** `merged.entries` are the raw forms of the entries above. */
  readonly merged: MergedList;
}

export interface ParseOptions {
  readonly checks?: readonly EntryCheck[];
  /** The list is already in the store, so input that earlier versions accepted is fixed with a warning. */
  readonly isStored?: boolean;
}

type MergeOptions = ParseOptions & { readonly variables?: Variables };

/** Parses a collect config. If any entry is invalid, rejects the whole list with CollectConfigError. */
export function parseCollectConfig(value: Uint8Array, options: ParseOptions = {}): CollectConfig {
  return checkList(mergeLists([{ group: undefined, entries: readEntries(value) }]), options);
}

/** Merges and parses a host's own list and its groups' lists, given in order of precedence. */
export function parseLists(
  lists: readonly { readonly group: string | undefined; readonly value: Uint8Array }[],
  options: MergeOptions = {},
): MergedConfig {
  const written = lists.map(({ group, value }): RawList => ({ group, entries: readEntries(value, group) }));
  const merged = mergeLists(written, options.variables);
  const { entries, warnings } = checkList(merged, options);
  return { entries, warnings: [...warnings, ...unusedOffWarnings(merged)], merged };
}

function checkList(
  merged: MergedList,
  { checks = [], isStored = false, variables }: MergeOptions,
): CollectConfig {
  if (merged.entries.length > ENTRIES_MAX) {
    throw badList(`it has ${merged.entries.length} entries, expected at most ${ENTRIES_MAX}`);
  }
  const numbers = new Map(merged.off.map(({ path, number }) => [path, number]));
  const conflicts = listConflicts();
  const read = merged.entries.map((placed) => {
    const conflictWith = (entry: Entry) => {
      const first = numbers.get(entry.path);
      if (first !== undefined) return duplicatePathMessage(entry, first);
      numbers.set(entry.path, placed.number);
      return conflicts.claim(entry, nameOf(placed));
    };
    const allChecks = [controlCharacterInPath, entryWarnings, ...checks];
    const { entry, refusals, warnings } = readEntry(placed.written, {
      conflictWith,
      checks: allChecks,
      isStored,
    });
    const named = (clause: string) => `${nameOf(placed)}: ${clause}`;
    const issues = refusals.map((one) => ({
      ...one,
      message: named(one.message),
      key: JSON.stringify([placed.group, placed.path, one.key]),
    }));
    return { entry, refusals: issues, warnings: warnings.map(named) };
  });
  const refusals = read.flatMap((one) => one.refusals);
  if (refusals.length > 0) throw new CollectConfigError(refusals);
  const entries = read.flatMap(({ entry }) => entry ?? []);
  return {
    entries,
    warnings: [...read.flatMap((one) => one.warnings), ...lostRedactionWarnings(merged, entries, variables)],
  };
}

function unusedOffWarnings(merged: MergedList): readonly string[] {
  return idleOffEntries(merged).map(
    (entry) =>
      `${nameOf(entry)}: "off" has no effect, because none of this host's groups has an entry with exactly this path`,
  );
}

function duplicatePathMessage(entry: Entry, first: number): string {
  const hint = isFileEntry(entry) ? undefined : schemaOf(kindOf(entry)).hints.duplicate;
  return `entry ${first} has the same path, expected unique paths${hint === undefined ? "" : `: ${hint}`}`;
}

/** Explains why an entry still has `off`. Merging removes it if it is a boolean and the entry has a valid path. */
function offFieldErrors({ off, ...fields }: Record<string, unknown>): readonly string[] {
  const source = messageSourceOf(fields);
  const parsed = parseEntry(fields);
  const ofSource = parsed.kind === "invalid" ? parsed.issues.filter(({ path }) => path[0] === source) : [];
  if (ofSource.length > 0) return ofSource.map(({ sentence }) => sentence);
  return [`field "off" must be true or false, and requires a "${source ?? "path"}" field`];
}

/** Parses and checks one entry. `entry` is undefined if it fails the schema. */
function readEntry(
  written: unknown,
  {
    conflictWith,
    checks,
    isStored,
  }: Required<ParseOptions> & { readonly conflictWith: (entry: Entry) => string | undefined },
): {
  readonly entry: Entry | undefined;
  readonly refusals: readonly ConfigIssue[];
  readonly warnings: readonly string[];
} {
  if (isSection(written) && "off" in written)
    return { entry: undefined, refusals: offFieldErrors(written).map(configIssue), warnings: [] };
  const { entry: raw, warnings } = isStored ? withWordBoundaries(written) : { entry: written, warnings: [] };
  const parsed = parseEntry(raw);
  if (parsed.kind === "invalid") {
    return {
      entry: undefined,
      refusals: parsed.issues.map((issue) => configIssue(issue.sentence)),
      warnings,
    };
  }
  const entry = parsed.value;
  const conflict = conflictWith(entry);
  if (conflict !== undefined) return { entry, refusals: [{ message: conflict, key: "duplicate" }], warnings };
  const findings = checks.map((check) => check(entry));
  return {
    entry,
    refusals: findings.flatMap(({ refusal, isOutsideAllow }) =>
      refusal === undefined ? [] : { ...configIssue(refusal), isOutsideAllow },
    ),
    warnings: [...warnings, ...findings.flatMap((finding) => finding.warnings ?? [])],
  };
}

function entryWarnings(entry: Entry): EntryFinding {
  return {
    warnings: [
      ...(schemaOf(kindOf(entry)).warnings?.(entry) ?? []),
      ...ruleWarnings(entry),
      ...fieldWarnings(entry),
      ...grokWarnings(entry),
    ],
  };
}

/** Legal in a file name, but usually a JSON escape as in `"/logs\new"`, so the entry would never match. */
function controlCharacterInPath({ path }: Entry): EntryFinding {
  if (!/\p{Cc}/u.test(path)) return {};
  return {
    warnings: [
      'field "path" contains a control character, probably from a JSON escape such as \\n: write \\\\ for a backslash',
    ],
  };
}

/** Decodes a JSON list into raw entries. Throws like {@link parseCollectConfig}. */
export function readEntries(value: Uint8Array, group?: string): readonly unknown[] {
  const refused = (problem: string) => badList(group === undefined ? problem : `group ${group}: ${problem}`);
  const decoded = decodeText(value);
  if ("problem" in decoded) throw refused(decoded.problem);
  const { text, encoding } = decoded;
  // Other readers of the store, including older agents, only support UTF-8.
  if (encoding !== "utf-8") throw refused(`it is encoded in ${encoding.toUpperCase()}: save it as UTF-8`);
  if (text.trim() === "") throw refused("the value is empty, expected a JSON list ([] for no entries)");
  const error = findJsonError(text);
  if (error !== undefined) {
    throw refused(`invalid JSON at line ${error.line}, column ${error.column}: ${error.reason}`);
  }
  const parsed: unknown = JSON.parse(text);
  if (!Array.isArray(parsed)) {
    throw refused(
      `the value is ${shownValue(parsed)}, expected a list of entries ([{"path": …, "topic": …}])`,
    );
  }
  return parsed;
}

/** `entry 2 ("/var/log/a.log")`, or `group web, entry 2 (…)` */
function nameOf({ group, number, path }: PlacedEntry): string {
  const name = `${group === undefined ? "" : `group ${group}, `}entry ${number}`;
  return path === undefined ? name : `${name} (${shownValue(path)})`;
}

function configIssue(message: string): ConfigIssue {
  return { message, key: message };
}

function badList(message: string): CollectConfigError {
  return new CollectConfigError([configIssue(message)]);
}

/** The entry fields that contain regexes, at any depth. */
const PATTERN_FIELDS = ["include", "exclude", "redact", "multiline"];

/**
 * Converts backspaces in a stored entry's regexes to `\b`. Earlier versions accepted JSON's `"\b"`, which never
 * matched. A word boundary was intended, and rejecting the list now would stop all of its entries.
 */
export function withWordBoundaries(entry: unknown): {
  readonly entry: unknown;
  readonly warnings: readonly string[];
} {
  const warnings: string[] = [];
  if (typeof entry !== "object" || entry === null || Array.isArray(entry)) return { entry, warnings };
  const fields = Object.entries(entry).map(([name, value]) => {
    if (!PATTERN_FIELDS.includes(name)) return [name, value];
    const fixed: unknown = JSON.parse(JSON.stringify(value), (key, part: unknown) => {
      const isText = typeof part === "string" && key !== "replacement";
      return isText ? part.replaceAll("\b", "\\b") : part;
    });
    if (JSON.stringify(fixed) !== JSON.stringify(value)) {
      warnings.push(
        `field "${name}" has a backspace character in a regular expression, which is treated as the word boundary \\b: write "\\\\b"`,
      );
    }
    return [name, fixed];
  });
  return { entry: warnings.length === 0 ? entry : Object.fromEntries(fields), warnings };
}

/** Predicts how a host would react to a change. Memoized, because thousands of hosts share their lists and rules. */

/**
 * Replaces per-host values such as `hostname` and `ip` with placeholders of equal length, so hosts can share a
 * validation.
 */

import {
  decidingTexts,
  type Entry,
  isFileEntry,
  listConflicts,
  messageSourceOf,
  schemaOf,
  unsupportedValue,
} from "../../../conf/collect/entry.ts";
import type { ConflictCheck } from "../../../conf/collect/inputs/input-schema.ts";
import { interpolateSource } from "../../../conf/collect/interpolate.ts";
import { ENTRIES_MAX, readEntries, withWordBoundaries } from "../../../conf/collect/parse-config.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { interpolate, type Variables, variablesIn } from "../../../conf/collect/variables.ts";
import type { StatusAccepts } from "../../../conf/diagnostics/agent-status.ts";
import type { HostLists } from "../../../conf/fleet/host-lists.ts";
import {
  type Conflict,
  idleOffEntries,
  type MergedList,
  mergeLists,
  type PlacedEntry,
} from "../../../conf/fleet/merge-lists.ts";
import { isSection } from "../../../conf/schema/coerce.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import type { FleetHost } from "../hosts.ts";
import { checkConfig } from "./check-config.ts";
import { orProblem } from "./entries.ts";
import { unsupportedPreset } from "./preset-support.ts";

const FILLER = "Q";
/** A single path segment without glob characters. Except for the colon, it's also valid in a topic name. */
const PLAIN_VALUE = /^[A-Za-z0-9][A-Za-z0-9._:-]*$/;
/** A literal, `*suffix` or `**` without the filler. Such a segment can't match the filler where it rejects the real value. */
const NEUTRAL_SEGMENT = new RegExp(`^(?:\\*\\*|\\*?[^*?[\\]{}\\\\${FILLER}]*)$`);

export interface Verdict {
  /** New reasons to refuse its lists. Each message names the list and the entry. */
  readonly refusals: readonly string[];
  /** Reasons that apply both before and after the change. */
  readonly oldRefusals: readonly string[];
  /** New conflicts only. */
  readonly conflicts: readonly Conflict[];
  /** Paths of own entries that would newly be `off` without disabling anything. */
  readonly idleOff: readonly string[];
  /** Paths of entries that would go from exactly-once to at-least-once delivery. */
  readonly noLongerOnce: readonly string[];
  /** Entries that would be new or changed on this host. */
  readonly fresh: readonly PlacedEntry[];
  readonly entriesBefore: number;
  readonly entriesAfter: number;
}

/** A parsed list. */
interface ReadList {
  readonly entries: readonly unknown[];
  readonly problem: string | undefined;
  /** The variables that affect whether an agent accepts it. */
  readonly variables: readonly string[];
}

/** The rules that an agent validates lists against. */
interface Rules {
  /** An ID shared by agents whose rules differ at most in the values of their variables. */
  readonly kind: number;
  readonly status: FleetHost["status"];
  readonly variables: Variables;
  /** The rules with placeholder values, and by entry ID whether they accept the entry. */
  readonly generic: { readonly accepts: StatusAccepts; readonly accepted: Map<number, boolean> } | undefined;
}

export class HostValidator {
  readonly #lists = new Map<Uint8Array, ReadList>();
  readonly #kinds = new Map<string, number>();
  readonly #verdicts = new Map<string, Verdict>();
  readonly #entries = new Map<unknown, { readonly id: number; readonly variables: readonly string[] }>();
  readonly #ids = new Map<string, number>();
  readonly #reasons = new Map<string, string | undefined>();
  readonly #accepted = new Map<string, Map<number, boolean>>();

  /** An offline host's rules are unknown, so only the lists themselves are validated. */
  validate({ status }: FleetHost, lists: Record<"before" | "after", HostLists>): Verdict {
    const { before, after } = lists;
    const rules = this.#rulesOf(status);
    const used = [...before.lists, ...after.lists].flatMap(({ value }) => this.#read(value).variables);
    const inputs = `${before.digest} ${after.digest} ${inputsOf(rules, used)}`;
    return this.#verdicts.getOrInsertComputed(inputs, () => this.#evaluate(lists, rules));
  }

  #evaluate(lists: Record<"before" | "after", HostLists>, rules: Rules): Verdict {
    const before = this.#merge(lists.before, rules);
    const after = this.#merge(lists.after, rules);
    // Compare reasons without the group, because an entry may move to another list.
    const today = new Set(this.#problems(lists.before, before, rules).map(({ reason }) => reason));
    const problems = this.#problems(lists.after, after, rules);
    const sentences = (isOld: boolean) =>
      problems
        .filter(({ reason }) => today.has(reason) === isOld)
        .map(
          ({ group, reason }) =>
            `${group === undefined ? "own collect config" : `group ${group}`}, ${reason}`,
        );
    const running = new Set(before.entries.map(({ written }) => this.#entry(written).id));
    const known = new Set(before.conflicts.map(conflictName));
    const idle = new Set(idleOff(before));
    return {
      refusals: sentences(false),
      oldRefusals: sentences(true),
      conflicts: after.conflicts.filter((conflict) => !known.has(conflictName(conflict))),
      idleOff: idleOff(after).filter((path) => !idle.has(path)),
      noLongerOnce: noLongerOnce({ before, after }),
      fresh: after.entries.filter(({ written }) => !running.has(this.#entry(written).id)),
      entriesBefore: before.entries.length,
      entriesAfter: after.entries.length,
    };
  }

  #merge({ lists }: HostLists, { variables }: Rules): MergedList {
    const written = lists.map(({ group, value }) => ({ group, entries: this.#read(value).entries }));
    return mergeLists(written, variables);
  }

  #problems({ lists, refusal }: HostLists, merged: MergedList, rules: Rules) {
    const found: { readonly group: string | undefined; readonly reason: string }[] = [];
    const note = (group: string | undefined, reason: string | undefined) => {
      if (reason !== undefined) found.push({ group, reason });
    };
    note(undefined, refusal);
    for (const { group, value } of lists) note(group, this.#read(value).problem);
    if (merged.entries.length > ENTRIES_MAX)
      note(undefined, `the host would have more than ${ENTRIES_MAX} entries, including those of its groups`);
    const noteOf = (entry: PlacedEntry, reason: string | undefined) =>
      note(entry.group, reason && `entry ${shownValue(entry.path ?? entry.number)}: ${reason}`);
    const [paths, taken] = [new Set<string>(), listConflicts()];
    for (const entry of [...merged.off, ...merged.entries]) {
      const path = interpolate(entry.path ?? "", rules.variables);
      const reason = this.#reasonOf(entry, rules) ?? (paths.has(path) ? PATH_TWICE : undefined);
      noteOf(entry, reason ?? conflictRefusal(entry, { taken, variables: rules.variables }));
      if (!entry.isOff || entry.group === undefined) paths.add(path);
    }
    for (const { entry } of merged.hidden) noteOf(entry, unknownSource(entry.written, rules.status));
    return found;
  }

  #reasonOf({ written, isOff }: PlacedEntry, rules: Rules): string | undefined {
    const { status, generic } = rules;
    if (isOff) return unknownField({ off: true }, status) ?? unknownSource(written, status);
    const { id, variables } = this.#entry(written);
    const reasonWith = (accepts?: StatusAccepts) =>
      unknownField(written, status) ?? refusalOf(written, accepts);
    if (
      generic &&
      variables.length > 0 &&
      generic.accepted.getOrInsertComputed(id, () => reasonWith(generic.accepts) === undefined)
    )
      return undefined;
    return this.#reasons.getOrInsertComputed(`${id} ${inputsOf(rules, variables)}`, () =>
      reasonWith(status?.accepts),
    );
  }

  #entry(written: unknown) {
    return this.#entries.getOrInsertComputed(written, () => ({
      id: this.#ids.getOrInsertComputed(JSON.stringify(written), () => this.#ids.size),
      variables: decidingVariables(written),
    }));
  }

  #read(value: Uint8Array): ReadList {
    return this.#lists.getOrInsertComputed(value, () => {
      const read = orProblem(() => readEntries(value));
      if ("problem" in read) return { entries: [], problem: read.problem, variables: [] };
      const variables = [...new Set(read.value.flatMap(decidingVariables))];
      return { entries: read.value, problem: undefined, variables };
    });
  }

  #rulesOf(status: FleetHost["status"]): Rules {
    const { accepts, knownFields, features, version } = status ?? {};
    const all = Object.entries(accepts?.variables ?? {});
    const inputs = JSON.stringify([
      version,
      knownFields,
      features,
      accepts?.allow,
      accepts?.comparesWildcards,
      accepts?.sink,
      accepts?.positionsTopic,
      accepts?.sinks,
      accepts?.hasHashKey,
      accepts?.hasKubeletDir,
      all.map(([name]) => name),
    ]);
    const kind = this.#kinds.getOrInsertComputed(inputs, () => this.#kinds.size);
    const shared = accepts && withPlaceholders(accepts);
    return {
      kind,
      status,
      generic: shared && {
        accepts: shared,
        accepted: this.#accepted.getOrInsertComputed(
          JSON.stringify([kind, shared.variables]),
          () => new Map(),
        ),
      },
      variables: new Map(all.flatMap(([name, value]) => (value === null ? [] : [[name, value]]))),
    };
  }
}

const PATH_TWICE = "another entry in the collect config has the same path";

/** A cache key. It includes only the variables in use, because `hostname` and `ip` differ on every host. */
function inputsOf({ kind, variables }: Rules, used: readonly string[]): string {
  return used.length === 0
    ? String(kind)
    : JSON.stringify([kind, ...used.map((name) => variables.get(name))]);
}

function decidingVariables(written: unknown): readonly string[] {
  return decidingTexts(written).flatMap((text) => variablesIn(text.toLowerCase()));
}

/** An agent that doesn't know an entry's input type finds no path in it, so it can neither override nor disable the entry. */
function unknownSource(written: unknown, status: FleetHost["status"]): string | undefined {
  const source = messageSourceOf(written);
  return source && unknownField({ [source]: true }, status);
}

/** Returns a clause if an earlier entry has the same resource. Entries with a redacted variable are left to the agent. */
function conflictRefusal(
  placed: PlacedEntry,
  { taken, variables }: { readonly taken: ConflictCheck<Entry>; readonly variables: Variables },
): string | undefined {
  const source = messageSourceOf(placed.written);
  if (placed.isOff || source === undefined || schemaOf(source).conflicts === undefined) return undefined;
  const parsed = parseEntry(placed.written);
  if (parsed.kind === "invalid" || isFileEntry(parsed.value)) return undefined;
  const filled = interpolateSource(parsed.value, variables);
  const name = `${shownValue(placed.path)} of ${placed.group === undefined ? "the host's own collect config" : `group ${placed.group}`}`;
  return "entry" in filled ? taken.claim(filled.entry, name) : undefined;
}

function unknownField(written: unknown, status: FleetHost["status"]): string | undefined {
  if (status === undefined || !isSection(written)) return undefined;
  const field = Object.keys(written).find((name) => !status.knownFields.includes(name));
  const unsupported =
    field === undefined
      ? (unsupportedValue(written, status) ?? unsupportedPreset(written, status))
      : `the field "${field}"`;
  return unsupported && `agent version ${status.version} does not support ${unsupported}`;
}

/** Returns a clause without the entry's number, which shifts when other entries are added or removed. */
function refusalOf(written: unknown, accepts: StatusAccepts | undefined): string | undefined {
  const list = Buffer.from(JSON.stringify([withWordBoundaries(written).entry]));
  const checked = orProblem(() => checkConfig(list, accepts));
  return "problem" in checked
    ? checked.problem.replace(/(^|; )entry 1(?: \(".*?["…]\))?: /g, "$1")
    : undefined;
}

function conflictName({ path, groups }: Conflict): string {
  return JSON.stringify([path, ...groups.toSorted()]);
}

function idleOff(merged: MergedList): readonly string[] {
  return idleOffEntries(merged).flatMap(({ path }) => path ?? []);
}

function noLongerOnce({ before, after }: Record<"before" | "after", MergedList>): readonly string[] {
  const isOnce = ({ written }: PlacedEntry) => isSection(written) && written.delivery === "exactly-once";
  const once = new Set(before.entries.filter(isOnce).map(({ path }) => path));
  return after.entries
    .filter((entry) => once.has(entry.path) && !isOnce(entry))
    .flatMap(({ path }) => path ?? []);
}

/**
 * Returns the rules with placeholders. The host accepts whatever they accept, and may also accept what they reject.
 * Undefined if its `allow` patterns could distinguish a placeholder from the real value.
 */
export function withPlaceholders(accepts: StatusAccepts): StatusAccepts | undefined {
  const { allow, variables } = accepts;
  if (!allow.every((pattern) => pattern.split("/").every((level) => NEUTRAL_SEGMENT.test(level))))
    return undefined;
  const placeholders = Object.entries(variables).map(([name, value]) => [
    name,
    value !== null && PLAIN_VALUE.test(value) ? value.replace(/[^:]/g, FILLER) : value,
  ]);
  return { ...accepts, variables: Object.fromEntries(placeholders) };
}

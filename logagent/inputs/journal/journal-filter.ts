import { compilePattern, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { type Journal, PRIORITIES } from "../../../conf/collect/inputs/journal.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";

export const FILTER_FIELDS = [
  "PRIORITY",
  "SYSLOG_IDENTIFIER",
  "_SYSTEMD_UNIT",
  "_SYSTEMD_SLICE",
  "UNIT",
  "OBJECT_SYSTEMD_UNIT",
  "COREDUMP_UNIT",
  "MESSAGE_ID",
  "_PID",
  "_UID",
  "_TRANSPORT",
];

/** MESSAGE_IDs from systemd's message catalog. */
const COREDUMP_ID = "fc2e22bc6ee647b6b90729ab34a250b1";
const SUPPRESSED_ID = "a596d6fe7bfa4994828e72309e95d61e";
const UNIT_TYPE = /\.(?:service|socket|target|device|mount|automount|swap|timer|path|slice|scope)$/;
const GLOB_PARTS = /\[[!^]?[\w.:@-]+\]|./gsu;

/**
 * Matches entries as journalctl's `--unit`, `--identifier` and `--priority` do. journalctl itself runs unfiltered,
 * because gap detection needs every seqnum, and the cursor must advance while the selected units are quiet.
 */
export class JournalFilter {
  readonly #isUnit: ((name: string) => boolean) | undefined;
  readonly #isIdentifier: ((name: string) => boolean) | undefined;
  readonly #isPriority: ((digit: string) => boolean) | undefined;

  constructor({ units, identifiers, priority }: Journal) {
    const tests = units?.map(unitTest);
    const digits = priority && PRIORITIES.slice(0, PRIORITIES.indexOf(priority) + 1).map((_, i) => `${i}`);
    this.#isUnit = tests && ((name) => tests.some((test) => test(name)));
    this.#isIdentifier = identifiers && ((name) => identifiers.includes(name));
    // journalctl treats "debug" as no filter, so entries without a priority match too.
    this.#isPriority =
      digits === undefined || priority === "debug" ? undefined : (digit) => digits.includes(digit);
  }

  matches(record: JournalRecord): boolean {
    return this.matchesSender(record) && this.matchesPriority(record);
  }

  matchesPriority(record: JournalRecord): boolean {
    return this.#isPriority === undefined || has(record, "PRIORITY", this.#isPriority);
  }

  matchesSender(record: JournalRecord): boolean {
    return (
      (this.#isIdentifier === undefined || has(record, "SYSLOG_IDENTIFIER", this.#isIdentifier)) &&
      (this.#isUnit === undefined || isOfUnit(record, this.#isUnit))
    );
  }

  /** For journald's rate limit notice, returns the number of suppressed messages if the filter could match them. */
  suppressedBy(record: JournalRecord): number | undefined {
    if (fieldOf(record, "MESSAGE_ID") !== SUPPRESSED_ID || fieldOf(record, "_TRANSPORT") !== "driver")
      return undefined;
    const [, count, unit = ""] =
      /^Suppressed (\d+) messages from (.+)$/.exec(record.message.toString()) ?? [];
    return count !== undefined && (this.#isUnit?.(unit) ?? true) ? Number(count) : undefined;
  }
}

/** Matches what the unit logged, and what PID 1 or root logged about it. Only fields starting with `_` are trusted. */
function isOfUnit(record: JournalRecord, isUnit: (name: string) => boolean): boolean {
  if (has(record, "_SYSTEMD_UNIT", isUnit) || has(record, "_SYSTEMD_SLICE", isUnit)) return true;
  if (fieldOf(record, "_PID") === "1" && has(record, "UNIT", isUnit)) return true;
  if (fieldOf(record, "_UID") !== "0") return false;
  const isCoredump = fieldOf(record, "MESSAGE_ID") === COREDUMP_ID;
  return has(record, "OBJECT_SYSTEMD_UNIT", isUnit) || (isCoredump && has(record, "COREDUMP_UNIT", isUnit));
}

function has({ fields }: JournalRecord, name: string, test: (value: string) => boolean): boolean {
  return fields.get(name)?.some(test) ?? false;
}

/** A name without a type suffix is a service. A glob also matches units that start later. */
function unitTest(unit: string): (name: string) => boolean {
  if (!/[*?[]/.test(unit)) {
    const whole = UNIT_TYPE.test(unit) ? unit : `${unit}.service`;
    return (name) => name === whole;
  }
  const pattern = compilePattern(`^${unit.replaceAll(GLOB_PARTS, expressionOf)}$`);
  return (name) => pattern.test(rangeOf(name));
}

function expressionOf(part: string): string {
  if (part === "*") return ".*";
  if (part === "?") return ".";
  if (part.startsWith("[") && part.length > 1) return part.replace("[!", "[^");
  return /^[\w\P{ASCII}]/u.test(part) ? part : `\\x${part.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

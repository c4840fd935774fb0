import { positionsTopicRefusal } from "../agent/transactions.ts";
import { deliveryRefusal } from "../delivery-field.ts";
import { excludedPatterns } from "../excluded-patterns.ts";
import { shownValue } from "../schema/field-issues.ts";
import { TakenPorts } from "../taken-ports.ts";
import { insideAllow, journalInsideAllow } from "./allow.ts";
import { type Entry, isFileEntry } from "./entry.ts";
import { fillEntry } from "./interpolate.ts";
import type { EntryCheck, EntryFinding } from "./parse-config.ts";
import type { Variables } from "./variables.ts";

/** What an agent holds a collect config against. */
export interface ListRules {
  /** Patterns of the paths that may be read. */
  readonly allow: readonly string[];
  readonly variables: Variables;
  /** The type of its sink. Undefined: it is not known. */
  readonly sink?: string | undefined;
  /** Its `sink.transactions.positionsTopic`. */
  readonly positionsTopic?: string | undefined;
}

/**
 * What an agent asks of an entry beyond its schema: `logagent run`, `logagent check` and `logctl put` ask the same. They are for one
 * list, whose entries they also hold against each other. `isLastGood`: as for {@link fillEntry}.
 */
export function listChecks(
  { allow, variables, sink = "kafka", positionsTopic }: ListRules,
  options: { readonly isLastGood?: boolean } = {},
): readonly EntryCheck[] {
  const findingsOf = checksByKind({ patterns: allow });
  const check: EntryCheck = (entry) => {
    const { entry: filled, refusal, warnings = [] } = fillEntry(entry, variables, options);
    if (refusal !== undefined) return { refusal };
    const findings: readonly EntryFinding[] = [
      ...findingsOf(filled),
      { refusal: deliveryRefusal(filled, sink) },
      { refusal: sink === "kafka" ? positionsTopicRefusal(filled.topic, positionsTopic) : undefined },
    ];
    const { refusal: refused, isOutsideAllow } =
      findings.find((finding) => finding.refusal !== undefined) ?? {};
    const isSame = filled.path === entry.path;
    return {
      refusal: isSame || refused === undefined ? refused : `${refused} (it is ${shownValue(filled.path)})`,
      ...(isOutsideAllow && { isOutsideAllow }),
      warnings: [...warnings, ...findings.flatMap((finding) => finding.warnings ?? [])],
    };
  };
  return [check];
}

/** For entries whose variables have their values. */
function checksByKind(allow: {
  readonly patterns: readonly string[];
}): (entry: Entry) => readonly EntryFinding[] {
  const [ofFiles, ofJournal] = [insideAllow(allow), journalInsideAllow(allow)];
  const [unique, ports] = [uniquePaths(), new TakenPorts()];
  return (entry) => {
    if (isFileEntry(entry)) return [ofFiles(entry), excludedPatterns(entry), unique(entry)];
    if (entry.journal !== undefined) return [ofJournal(entry), unique(entry)];
    return [{ refusal: ports.take(entry, shownValue(entry.path)) }];
  };
}

/** Two that are written differently may be the same on this agent. */
function uniquePaths(): EntryCheck {
  const seen = new Set<Entry["path"]>();
  return ({ path }) => {
    if (seen.has(path)) return { refusal: "with its variables the path is that of another entry" };
    seen.add(path);
    return {};
  };
}

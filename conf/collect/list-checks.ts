import { compileGlob, type Glob, GlobError, orGlobError } from "../../base/patterns/glob.ts";
import { positionsTopicRefusal } from "../agent/transactions.ts";
import { shownValue } from "../schema/field-issues.ts";
import { compileAllowed } from "./allow.ts";
import { type Entry, kindOf, listConflicts, schemaOf } from "./entry.ts";
import { compileExcluded, excludedPaths } from "./excluded-paths.ts";
import { deliveryRefusal } from "./inputs/file.ts";
import type { EntryFinding } from "./inputs/input-schema.ts";
import { interpolateEntry } from "./interpolate.ts";
import type { EntryCheck } from "./parse-config.ts";
import { readsVolumes } from "./pod-volumes.ts";
import { DEFAULT_SINK, sinksOfEntry } from "./sink-names.ts";
import { topicsOfEntry } from "./topic.ts";
import type { Variables } from "./variables.ts";

/** The agent settings that a collect config is validated against. */
export interface ListRules {
  /** Globs for the paths that may be read. */
  readonly allow: readonly string[];
  /** False for an agent before 0.4.0. See {@link compileAllowed}. */
  readonly comparesWildcards?: boolean;
  readonly variables: Variables;
  /** The sink type, if known. */
  readonly sink?: string | undefined;
  /** `sink.transactions.positionsTopic`. */
  readonly positionsTopic?: string | undefined;
  /** The further sinks, by name. Their type is `kafka`. */
  readonly sinks?: Readonly<Record<string, Pick<ListRules, "positionsTopic">>> | undefined;
  /** `redaction.keyFile` is set. */
  readonly hasHashKey?: boolean | undefined;
  /** `kubernetes.kubeletDir` is set. */
  readonly hasKubeletDir?: boolean | undefined;
}

/**
 * The checks beyond the schema that `logagent run`, `logagent check` and `logctl put` share. They are stateful, to
 * detect duplicates, so use them for one list only. For `isLastGood`, see {@link interpolateEntry}.
 */
export function listChecks(
  rules: ListRules,
  options: { readonly isLastGood?: boolean } = {},
): readonly EntryCheck[] {
  const { allow, variables } = rules;
  const allowed = compileAllowed(allow, rules);
  const [conflicts, unique] = [listConflicts(), uniquePaths()];
  const check: EntryCheck = (entry) => {
    const { entry: filled, refusal, warnings = [] } = interpolateEntry(entry, variables, options);
    if (refusal !== undefined) return { refusal };
    const findings: readonly EntryFinding[] = [
      missingKubeletDir(filled, rules),
      schemaOf(kindOf(filled)).checkAllow?.(filled, allowed) ?? {},
      excludedPatterns(filled),
      { refusal: conflicts.claim(filled, shownValue(filled.path)) },
      unique(filled),
      missingHashKey(filled, rules),
      ...sinksOfEntry(filled).map((name) => ({ refusal: sinkRefusal(filled, name, rules) })),
    ];
    const { refusal: refused, isOutsideAllow } =
      findings.find((finding) => finding.refusal !== undefined) ?? {};
    const isSame = filled.path === entry.path;
    return {
      refusal:
        isSame || refused === undefined
          ? refused
          : `${refused} (the path expands to ${shownValue(filled.path)})`,
      ...(isOutsideAllow && { isOutsideAllow }),
      warnings: [...warnings, ...findings.flatMap((finding) => finding.warnings ?? [])],
    };
  };
  return [check];
}

/** Without a key, the rule would use its replacement, and the records could not be joined. */
export function missingHashKey(
  { redact }: Entry,
  { hasHashKey }: Pick<ListRules, "hasHashKey">,
): EntryFinding {
  const index = hasHashKey ? -1 : redact.findIndex(({ hash }) => hash);
  if (index === -1) return {};
  return {
    refusal: `field "redact[${index}].hash" needs a key: set redaction.keyFile in the agent config, and restart the agent`,
  };
}

function missingKubeletDir(entry: Entry, { hasKubeletDir }: ListRules): EntryFinding {
  if (hasKubeletDir || !readsVolumes(entry)) return {};
  return {
    refusal:
      'field "kubernetes.volumes" needs kubernetes.kubeletDir in the agent config, or agent.podVolumes.enabled in the Helm chart',
  };
}

function sinkRefusal(
  entry: Entry,
  name: string,
  { sinks = {}, ...ofDefault }: ListRules,
): string | undefined {
  if (name !== DEFAULT_SINK && !Object.hasOwn(sinks, name)) {
    const known = [DEFAULT_SINK, ...Object.keys(sinks)].join(", ");
    return `field "sinks" has "${name}", which is not in the agent config, expected one of ${known}`;
  }
  const { sink = "kafka", positionsTopic } =
    name === DEFAULT_SINK ? ofDefault : { ...sinks[name], sink: "kafka" };
  if (sink === "kafkajs" && entry.partitioner === "rack-aware")
    return 'the partitioner "rack-aware" needs sink.type kafka, because kafkajs does not report racks';
  if (sink !== "kafka") return deliveryRefusal(entry, sink);
  return topicsOfEntry(entry)
    .map((topic, index) =>
      positionsTopicRefusal(topic, positionsTopic, index === 0 ? "topic" : `routes[${index - 1}].topic`),
    )
    .find((refusal) => refusal !== undefined);
}

/** Different paths can become equal after interpolation. */
function uniquePaths(): EntryCheck {
  const seen = new Set<Entry["path"]>();
  return ({ path }) => {
    if (seen.has(path)) return { refusal: "after variable expansion, another entry has the same path" };
    seen.add(path);
    return {};
  };
}

/** Rejects invalid globs in `excludePaths`, and warns about those that exclude nothing or everything. */
export const excludedPatterns: EntryCheck = (entry) => {
  const warnings: string[] = [];
  for (const [index, pattern] of entry.excludePaths.entries()) {
    const name = `excludePaths[${index}] is ${shownValue(pattern)}`;
    const compiled = orGlobError(() => compileExcluded(pattern));
    if (compiled instanceof GlobError) return { refusal: `${name}: ${compiled.why}` };
    const paths = orGlobError(() => compileGlob(entry.path));
    // Another check reports an invalid path.
    if (paths instanceof GlobError) return {};
    if (!paths.some((path) => compiled.some((excluded) => mayOverlap(path, excluded)))) {
      warnings.push(`${name}, which excludes nothing because it does not overlap the path`);
    } else if (paths.every((path) => path.isLiteral && excludedPaths(entry)?.has(path.literalPrefix))) {
      warnings.push(`${name}, which excludes the path itself: nothing is shipped`);
    }
  }
  return { warnings };
};

function mayOverlap({ literalPrefix: a }: Glob, { literalPrefix: b }: Glob): boolean {
  return a.startsWith(b) || b.startsWith(a);
}

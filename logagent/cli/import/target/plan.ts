// Assembles the drafts into an agent config and a collect config that pass `logagent check`.
import { isDeepStrictEqual } from "node:util";
import { stringify } from "yaml";
import { CodedError } from "../../../../base/errors.ts";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { usesPassword } from "../../../../conf/agent/sasl.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { DEFAULT_SINK } from "../../../../conf/collect/sink-names.ts";
import { formatVariables } from "../../../../conf/collect/variables.ts";
import { entryChecks } from "../../../control/config/entry-checks.ts";
import { type Option, Unsupported } from "../source/options.ts";
import { allowedFor, type LinkTargets } from "./allow.ts";
import type { Draft } from "./draft.ts";
import { NO_BROKER, type Sink } from "./kafka.ts";
import { globsOverlap } from "./wildcards.ts";

/** What a shipper's converter returns. */
export interface Conversion {
  readonly options: readonly Option[];
  readonly drafts: readonly Draft[];
  /** The registries, databases or data directories for `logagent take-over`. */
  readonly states: readonly string[];
  /** Differences that belong to no option. */
  readonly notes: readonly string[];
}

export interface Plan {
  readonly agentYaml: string;
  readonly collectJson: string;
  readonly entryCount: number;
  /** The files that the operator must create, relative to the agent config. */
  readonly passwordFiles: readonly string[];
  /** A sink has a placeholder for its brokers. */
  readonly lacksBrokers: boolean;
  /** The sources whose entries start at the end, and have no positions to take over. */
  readonly startingAtEnd: readonly string[];
  readonly warnings: readonly string[];
}

export const AGENT_FILE = "agent.yaml";
export const COLLECT_FILE = "collect.json";

const SINKS_MAX = 9;

interface Placed {
  readonly draft: Draft;
  readonly entry: Record<string, unknown>;
  /** Indexes into the layout's sinks. */
  readonly sinks: readonly number[];
}

interface Layout {
  readonly sinks: readonly Sink[];
  readonly entries: readonly Placed[];
}

/** Leaves out the drafts that give no valid entry, and marks their inputs as unsupported. */
export function makePlan(drafts: readonly Draft[], links: LinkTargets = new Map()): Plan {
  const keys = [...new Set(drafts.flatMap(({ constantKey }) => constantKey ?? []))];
  const variables = Object.fromEntries(keys.map((key, index) => [`key${index + 1}`, key]));
  let layout: Layout = { sinks: [], entries: [] };
  for (const draft of drafts) {
    if (draft.constantKey !== undefined)
      draft.settings.key = formatVariables([`key${keys.indexOf(draft.constantKey) + 1}`]);
    const entry = draft.input.attempt(() => {
      const one = draft.entry();
      if (one !== undefined)
        validate(render({ sinks: [draft.sink], entries: [{ draft, entry: one, sinks: [0] }] }, variables));
      return one;
    });
    if (entry !== undefined) layout = draft.input.attempt(() => place(layout, draft, entry)) ?? layout;
  }
  const targets = [...new Set(layout.entries.flatMap(({ draft }) => links.get(draft) ?? []))];
  const files = render(layout, variables, targets);
  const warnings = [
    ...(layout.entries.length === 0 ? [] : validate(files)),
    ...targets.map((glob) => `\`allow\` has ${glob}, because a symlink on this host leads there`),
  ];
  return { ...files, warnings };
}

/**
 * A sink ships each file once, for the first entry that matches it. If the old shipper sent a file twice, the second
 * entry therefore gets its own sink for the same cluster, and with it its own checkpoints.
 */
function place({ sinks, entries }: Layout, draft: Draft, entry: Record<string, unknown>): Layout {
  const isOverlapping = (other: Placed) => {
    const [a, b] = [other.draft.settings, draft.settings];
    if (a.path === undefined || b.path === undefined)
      return a.path === b.path && isDeepStrictEqual([a.journal, a.syslog], [b.journal, b.syslog]);
    // An input reads a file once, even if several of its own paths match it.
    const isSameFlow = other.draft.input.key === draft.input.key && other.draft.sink === draft.sink;
    return !isSameFlow && globsOverlap(a.path, b.path);
  };
  if (draft.settings.syslog !== undefined && entries.some(isOverlapping))
    throw new Unsupported("a syslog port has only one entry and one sink, so only its first output gets it");
  const taken = entries.filter(isOverlapping).flatMap((other) => other.sinks);
  const free = sinks.findIndex(
    (sink, index) => !taken.includes(index) && isDeepStrictEqual(sink, draft.sink),
  );
  if (free === -1 && sinks.length === SINKS_MAX)
    throw new Unsupported(`it needs more than ${SINKS_MAX} sinks`);
  const index = free === -1 ? sinks.length : free;
  const allSinks = free === -1 ? [...sinks, draft.sink] : sinks;
  const twin = entries.find((other) => isDeepStrictEqual(other.entry, entry));
  if (twin !== undefined) {
    const merged = { ...twin, sinks: [...new Set([...twin.sinks, index])] };
    return { sinks: allSinks, entries: entries.with(entries.indexOf(twin), merged) };
  }
  return {
    sinks: allSinks,
    entries: [...entries, { draft, entry: withUniquePath(entry, entries), sinks: [index] }],
  };
}

/** Entries must have different paths, so a repeated one is spelled differently: `app.log`, then `app.lo[g]`. */
function withUniquePath(entry: Record<string, unknown>, others: readonly Placed[]): Record<string, unknown> {
  const { path, journal } = entry;
  if (entry.syslog !== undefined) return entry;
  if (typeof path !== "string")
    return { ...entry, journal: { ...(journal as object), name: `journal-${others.length + 1}` } };
  const respelled = [...path.matchAll(/[a-z\d](?![^[{]*[\]}])/gi)].map(
    ({ 0: character, index }) => `${path.slice(0, index)}[${character}]${path.slice(index + 1)}`,
  );
  const isFree = (spelling: string) => others.every((other) => other.entry.path !== spelling);
  return { ...entry, path: [path, ...respelled.reverse()].find(isFree) ?? path };
}

function render(
  { sinks, entries }: Layout,
  variables: Readonly<Record<string, string>>,
  linkTargets: readonly string[] = [],
): Omit<Plan, "warnings"> {
  const nameOf = (index: number) => (index === 0 ? DEFAULT_SINK : `output-${index + 1}`);
  const sections = sinks.map(({ sasl, ...sink }, index) => {
    const hasPassword = sasl !== undefined && usesPassword({ mechanism: "none", ...sasl });
    const passwordFile = hasPassword ? `kafka-${nameOf(index)}.password` : undefined;
    // The other shippers' clients let the broker create a missing topic.
    return { ...sink, createTopics: true, sasl: sasl && { ...sasl, passwordFile } };
  });
  const [sink, ...further] = sections;
  const allow = [...new Set([...entries.flatMap(({ draft }) => allowedFor(draft)), ...linkTargets])];
  const agent = {
    collectFile: COLLECT_FILE,
    allow: allow.length > 0 ? allow : undefined,
    variables: Object.keys(variables).length > 0 ? variables : undefined,
    sink,
    sinks:
      further.length > 0
        ? Object.fromEntries(further.map((one, index) => [nameOf(index + 1), one]))
        : undefined,
  };
  const collect = entries.map(({ entry, sinks: indexes }) =>
    indexes.some((index) => index > 0) ? { ...entry, sinks: indexes.map(nameOf) } : entry,
  );
  return {
    agentYaml: stringify(agent, { aliasDuplicateObjects: false }),
    collectJson: `${JSON.stringify(collect, null, 2)}\n`,
    entryCount: entries.length,
    lacksBrokers: sinks.some(({ brokers }) => brokers?.includes(NO_BROKER)),
    startingAtEnd: entries.flatMap(({ draft: { hasState, settings } }) =>
      !hasState && settings.from === "end" ? (settings.path ?? "the journal") : [],
    ),
    passwordFiles: sections.flatMap(({ sasl }) => sasl?.passwordFile ?? []),
  };
}

/** Returns the warnings. Throws Unsupported if a file is invalid. */
function validate({ agentYaml, collectJson }: Omit<Plan, "warnings">): readonly string[] {
  try {
    const { config } = parseAgentConfig({ path: AGENT_FILE, text: agentYaml }, {});
    return parseCollectConfig(Buffer.from(collectJson), { checks: entryChecks(config) }).warnings;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    throw new Unsupported(`it gets no entry. ${error.message}`);
  }
}

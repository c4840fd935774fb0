// Assigns drafts to entries and sinks. Other shippers read a file once for each input, but in the agent a file belongs to
// the first entry that matches it, whatever that entry's sinks. Inputs that share files are therefore merged or reported.
import { isDeepStrictEqual } from "node:util";
import { compileGlob, matchesAny } from "../../../../base/patterns/glob.ts";
import { excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import { EXCLUDED_PATTERNS_MAX } from "../../../../conf/collect/inputs/file.ts";
import { Unsupported } from "../source/options.ts";
import type { Draft } from "./draft.ts";
import type { Sink } from "./kafka.ts";
import { matchesEveryFile } from "./path-patterns.ts";
import { linkedPodGlob, separatedPodGlob } from "./pod-globs.ts";
import { mergeByRoutes } from "./routes.ts";
import { globsOverlap, matchesAllOf } from "./wildcards.ts";

const SINKS_MAX = 9;

interface Placed {
  /** The first of the drafts that the entry ships. */
  readonly draft: Draft;
  readonly merged: readonly Draft[];
  readonly entry: Record<string, unknown>;
  /** Indexes into the layout's sinks. */
  readonly sinks: readonly number[];
}

export interface Layout {
  readonly sinks: readonly Sink[];
  readonly entries: readonly Placed[];
}

/** Adds a draft's entry, or merges it into the one with the same source. Throws Unsupported if neither is exact. */
export function place(layout: Layout, draft: Draft, entry: Record<string, unknown>): Layout {
  const known = layout.sinks.findIndex((sink) => isDeepStrictEqual(sink, draft.sink));
  if (known === -1 && layout.sinks.length === SINKS_MAX)
    throw new Unsupported(`it needs more than ${SINKS_MAX} sinks`);
  const sinks = known === -1 ? [...layout.sinks, draft.sink] : layout.sinks;
  const sink = known === -1 ? layout.sinks.length : known;
  const { entries } = layout;
  const { path, journal, syslog } = draft.settings;
  if (syslog !== undefined && entries.some((other) => isDeepStrictEqual(other.entry.syslog, syslog)))
    throw new Unsupported("a syslog port has only one entry and one sink, so only its first output gets it");

  // Journal entries have their own cursors, so several can read the same messages.
  const own = journal ? { ...entry, journal: { ...journal, name: `journal-${entries.length + 1}` } } : entry;
  const first = entries.find((other) =>
    path === undefined
      ? isDeepStrictEqual({ ...other.entry, journal: other.draft.settings.journal }, entry) &&
        !other.sinks.includes(sink)
      : other.entry.path === path,
  );
  if (first === undefined)
    return { sinks, entries: [...entries, { draft, merged: [], entry: own, sinks: [sink] }] };
  const merged = {
    ...merge(first, draft, journal ? first.entry : entry, sink),
    merged: [...first.merged, draft],
  };
  return { sinks, entries: entries.with(entries.indexOf(first), merged) };
}

/** Reports the entries that lose files to an earlier entry with another glob. An entry that loses all is left out. */
export function resolveOverlaps({ sinks, entries }: Layout): Layout {
  const kept: Placed[] = [];
  for (const later of entries) {
    const rivals: Placed[] = [];
    for (const [index, first] of kept.entries()) {
      if (!sharesFiles(first.draft, later.draft) || dropsAllFiles(later, first)) continue;
      const narrowed = dropsAllFiles(first, later) ? excluding(first, pathOf(later.draft)) : undefined;
      if (narrowed === undefined) rivals.push(first);
      else kept[index] = narrowed;
    }
    for (const first of rivals) reportOverlap(first, later);
    if (!rivals.some((first) => takesAllFiles(first.draft, later.draft))) kept.push(later);
  }
  return { sinks, entries: kept };
}

/** Whether an entry would read the other's files only to drop their lines. */
function dropsAllFiles({ draft, merged }: Placed, other: Placed): boolean {
  return [draft, ...merged].every(({ droppedPaths }) =>
    droppedPaths.some((pattern) => matchesEveryFile(pattern, pathOf(other.draft))),
  );
}

/** Undefined if `excludePaths` is full. */
function excluding(placed: Placed, glob: string): Placed | undefined {
  const excludePaths = [placed.entry.excludePaths ?? [], glob].flat();
  if (excludePaths.length > EXCLUDED_PATTERNS_MAX) return undefined;
  return { ...placed, entry: { ...placed.entry, excludePaths } };
}

function merge(first: Placed, draft: Draft, entry: Record<string, unknown>, sink: number): Placed {
  const owner = first.draft.input.key;
  if (isDeepStrictEqual(first.entry, entry)) {
    if (!first.sinks.includes(sink)) return { ...first, sinks: [...first.sinks, sink] };
    if (!hasFlow(first, draft))
      draft.pathOption.mark("differs", `each line is shipped once, by the entry of ${owner}, and not twice`);
    return first;
  }
  const routed = isDeepStrictEqual(first.sinks, [sink]) ? mergeByRoutes(first.entry, entry) : undefined;
  if (routed !== undefined) {
    draft.pathOption.mark("converted", `it shares the entry of ${owner}, whose \`routes\` choose the topic`);
    return { ...first, entry: routed };
  }
  const cause =
    first.draft.input === draft.input
      ? "only its first output gets these files, because the others need different records or topics"
      : `it ships nothing from the files that ${owner} also reads, because their records differ or a line may match both`;
  throw new Unsupported(
    `${cause}, and a file has only one entry: add \`routes\` to that entry, or copy the records in Kafka`,
  );
}

function reportOverlap(first: Placed, later: Placed): void {
  const owner = first.draft.input.key;
  const isAlike = isDeepStrictEqual(
    [{ ...first.entry, path: "" }, first.sinks],
    [{ ...later.entry, path: "" }, later.sinks],
  );
  const links = [first, later].filter(({ draft }) => linkedPodGlob(pathOf(draft)) !== undefined);
  const note =
    links.length === 1
      ? `a file that ${owner} also reads, through the links in /var/log/containers or directly, is shipped once, by one of the two entries`
      : `a file that also matches a path of ${owner} is shipped once, by the entry of ${owner}`;
  const loss = takesAllFiles(first.draft, later.draft)
    ? "that is every file of this path, so it gets no entry"
    : "the other entry's records of that file are missing";
  const advice =
    first.draft.droppedPaths.length > 0
      ? `exclude the file from ${owner} with a simpler pattern, because an entry still owns the files of a pattern that no glob can express`
      : "exclude the file from one of the inputs, or use one entry with `routes`";
  // An input reads a file once, even if several of its own paths match it.
  for (const draft of [later.draft, ...later.merged].filter((one) => !hasFlow(first, one)))
    if (isAlike) draft.pathOption.mark("differs", note);
    else draft.pathOption.mark("unsupported", `${note}, and ${loss}: ${advice}`);
}

/** Whether the entry ships this draft's input to this draft's output. */
function hasFlow({ draft, merged }: Placed, { input, sink }: Draft): boolean {
  return [draft, ...merged].some((one) => one.input === input && one.sink === sink);
}

function sharesFiles(a: Draft, b: Draft): boolean {
  if (a.settings.path === undefined || b.settings.path === undefined) return false;
  if (excludesAll(a, b) || excludesAll(b, a)) return false;
  const [left, right] = [linkedPodGlob(pathOf(a)), linkedPodGlob(pathOf(b))];
  const [one, other] = [left ?? pathOf(a), right ?? pathOf(b)];
  if (left !== undefined && right !== undefined && !globsOverlap(pathOf(a), pathOf(b))) return false;
  return (
    globsOverlap(one, other) && globsOverlap(separatedPodGlob(one) ?? "/**", separatedPodGlob(other) ?? "/**")
  );
}

function excludesAll({ settings }: Draft, other: Draft): boolean {
  const excluded = excludedPaths({ excludePaths: [...(settings.excludePaths ?? [])] });
  return excluded !== undefined && matchesAllOf(pathOf(other), (path) => excluded.has(path));
}

function takesAllFiles(first: Draft, later: Draft): boolean {
  const globs = compileGlob(pathOf(first));
  const mayExclude = first.settings.excludePaths?.some((glob) => globsOverlap(`${glob}/**`, pathOf(later)));
  return !mayExclude && matchesAllOf(pathOf(later), (path) => matchesAny(globs, path));
}

function pathOf({ settings }: Draft): string {
  return settings.path ?? "";
}

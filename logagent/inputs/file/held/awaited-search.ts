import type { BytesHash } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Generation } from "../lanes/generation.ts";
import type { HeldFiles } from "./held-files.ts";

/** An open file waits no longer than this for the search for its older generations. */
const SEARCH_WAIT_MAX_MS = 60_000;

/**
 * A look has found that a file was written which was empty, or had only a header. Its gap stays open until a later scan has searched.
 * If a copy was made meanwhile, the file waits for that search.
 */
export function awaitSearchForCopies(
  generation: Generation,
  { isCopied, formerHead }: { readonly isCopied: boolean; readonly formerHead: BytesHash },
  context: SourceContext,
): void {
  const { timing, deps } = context;
  const waitsUntilMs = isCopied
    ? deps.clock.monotonicMs() + SEARCH_WAIT_MAX_MS
    : generation.awaitedSearch?.waitsUntilMs;
  generation.awaitedSearch = {
    fromScan: timing.scans + 1,
    waitsUntilMs,
    formerHead: generation.awaitedSearch?.formerHead ?? formerHead,
  };
  if (waitsUntilMs !== undefined) timing.searchSoon();
}

/** Another task has left an open file to this scan. It waits until a search has found what is older. */
export function awaitFirstSearch(generation: Generation, { timing, deps }: SourceContext): void {
  generation.awaitedSearch = {
    fromScan: timing.scans,
    formerHead: undefined,
    waitsUntilMs: deps.clock.monotonicMs() + SEARCH_WAIT_MAX_MS,
  };
}

/** Call this after a search that was sure of the lane. Returns false if that search began too early, so that another one has to follow. */
export function endAwaitedSearch(generation: Generation, { files, lanes, context }: HeldFiles): boolean {
  if (generation.awaitedSearch === undefined) return true;
  const { fromScan, waitsUntilMs } = generation.awaitedSearch;
  const file = waitsUntilMs === undefined ? undefined : files.get(generation);
  if (context.timing.scans < fromScan) {
    if (file !== undefined) context.timing.searchSoon();
    return false;
  }
  generation.awaitedSearch = undefined;
  if (file === undefined) return true;
  // An open file never waits for a closed one. So it steps aside for older generations that are not open yet.
  file.isBehindCopies ||= !lanes.of(generation).mayOpen(generation);
  file.lookAt(0);
  return true;
}

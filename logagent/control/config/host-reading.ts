import { type Host, type HostLists, hostLists, type Source } from "../../../conf/fleet/host-lists.ts";
import type { KeyState } from "../status/config-state.ts";
import type { HostRead } from "./host-follower.ts";
import { type SavedSource, withSaved } from "./last-good.ts";

/** A host's lists, resolved from one read of the store. */
export interface ResolvedLists {
  readonly lists: HostLists;
  /** The values that came from the store. */
  readonly stored: readonly Source[];
  /** The keys in use that the store has lost. */
  readonly missed: readonly string[];
  /** The store has lost all keys of the last good config, and has no others for this host. */
  readonly isAllLost: boolean;
  readonly keyState: KeyState;
}

/** The last good config fills in for keys that the store has `lost`, and for those that the read did not cover. */
export function resolveLists(
  host: Host,
  { read, saved, lost }: { readonly read: HostRead } & Record<"saved" | "lost", readonly SavedSource[]>,
): ResolvedLists {
  const fallbacks = [...lost, ...saved.filter(({ key }) => !read.covers(key))];
  const lists = hostLists(host, withSaved(read.keys, fallbacks));
  const sources = [lists.membership ?? [], lists.lists].flat();
  const stored = sources.filter(({ key }) => !fallbacks.some((one) => one.key === key));
  const missed = lost.map(({ key }) => key).filter((key) => sources.some((one) => one.key === key));
  const isOwn = (key: string) => key === host.keys.list || key === host.keys.groups;
  const ofMissing = missed.some(isOwn) ? "lost" : "none";
  return {
    lists,
    stored,
    missed,
    isAllLost: missed.length > 0 && missed.length === saved.length && stored.length === 0,
    keyState: stored.some(({ key }) => isOwn(key)) ? "present" : ofMissing,
  };
}

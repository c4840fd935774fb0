import type { MergedConfig } from "../../../conf/collect/parse-config.ts";
import type { HostLists } from "../../../conf/fleet/host-lists.ts";
import type { AppliedConfig } from "../status/config-state.ts";

/** Summarizes the running config for the status and the metrics. */
export function appliedConfig(
  { entries, warnings, merged: { conflicts } }: MergedConfig,
  from: { readonly lists: HostLists } & Pick<AppliedConfig, "revision" | "origin">,
): AppliedConfig {
  const { lists, digest, groups } = from.lists;
  const sources = lists.map(({ group, revision, isStaged }) => ({
    ...(group !== undefined && { group }),
    revision,
    ...(isStaged && { staged: isStaged }),
  }));
  const isOwnAlone = lists.every(
    (list) => list.group === undefined && !list.isStaged && list.revision === from.revision,
  );
  return {
    revision: from.revision,
    entries: entries.length,
    origin: from.origin,
    ...(warnings.length > 0 && { warnings }),
    paths: entries.map(({ path }) => path),
    digest,
    groups,
    ...(!isOwnAlone && { sources }),
    ...(conflicts.length > 0 && { conflicts }),
  };
}

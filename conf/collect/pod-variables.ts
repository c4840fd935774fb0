/** The kubelet encodes these names in a log's path, so they are per-file variables, like `pathPattern` groups. */
import { formatVariables, type Variables } from "./variables.ts";

export const POD_VARIABLES: readonly string[] = ["namespace", "pod", "container"];

/** Kubernetes names never contain `_`. */
const NAME = "[^_/]+";
/** An empty group that marks a pattern as generated. */
const OURS = "(?:)";

/** Keyed by the kubelet's folder. `<name>` is a variable. */
const LAYOUTS: Readonly<Record<string, string>> = {
  // NAMESPACE_POD_UID/CONTAINER/0.log. A static pod has a hash in place of the UID.
  "/var/log/pods/": "<namespace>_<pod>_[^/]+/<container>/[^/]+$",
  // POD_NAMESPACE_CONTAINER-ID.log. The kubelet truncates names longer than 255 bytes.
  "/var/log/containers/": "<pod>_<namespace>_<container>-[0-9a-f]{12,}\\.log$",
};

export const POD_FOLDERS: readonly string[] = Object.keys(LAYOUTS);

/**
 * Placeholders that expand to themselves until the file is known. They appear among the variables in an agent's status,
 * which tells `logctl` that the agent supports pod variables.
 */
export const POD_PLACEHOLDERS: Variables = new Map(
  POD_VARIABLES.map((name) => [name, formatVariables([name])]),
);

/** The variables that have a single value for the whole agent. */
export function withoutPodPlaceholders(variables: Variables): Variables {
  return new Map([...variables].filter(([name, value]) => POD_PLACEHOLDERS.get(name) !== value));
}

/**
 * Generates a `pathPattern` with a group for each of `names`. Undefined if `path` is not in one of the kubelet's
 * folders, which may be mounted below a prefix.
 */
export function podPattern(path: string, names: readonly string[]): string | undefined {
  const [folder, layout] = Object.entries(LAYOUTS).find(([one]) => path.includes(one)) ?? [];
  const part = (_: string, name: string) => (names.includes(name) ? `(?P<${name}>${NAME})` : NAME);
  return layout && OURS + folder + layout.replace(/<(\w+)>/g, part);
}

/** Whether {@link podPattern} generated the pattern. */
export function isPodPattern(pattern: string): boolean {
  return POD_FOLDERS.some((folder) => pattern.startsWith(OURS + folder));
}

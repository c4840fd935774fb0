/** The kubelet puts the names of a pod into the path of its log. So they are variables of each file, as the groups of `pathPattern` are. */
import { asWritten, type Variables } from "./variables.ts";

export const POD_VARIABLES: readonly string[] = ["namespace", "pod", "container"];

/** No name in Kubernetes has a `_`. */
const NAME = "[^_/]+";
/** An empty group. It tells our patterns from those that users wrote. */
const OURS = "(?:)";

/** By the kubelet's folder. `<name>` stands for a variable. */
const LAYOUTS: Readonly<Record<string, string>> = {
  // NAMESPACE_POD_UID/CONTAINER/0.log. A static pod has a hash in place of the UID.
  "/var/log/pods/": "<namespace>_<pod>_[^/]+/<container>/[^/]+$",
  // POD_NAMESPACE_CONTAINER-ID.log. The kubelet cuts the end off a name of more than 255 bytes.
  "/var/log/containers/": "<pod>_<namespace>_<container>-[0-9a-f]{12,}\\.log$",
};

export const POD_FOLDERS: readonly string[] = Object.keys(LAYOUTS);

/**
 * What an agent has among its variables if it finds the names of pods. Each stands for itself, until a file is known. The status shows
 * them like all others, and so `logctl` tells this agent from an older one.
 */
export const POD_STAND_INS: Variables = new Map(POD_VARIABLES.map((name) => [name, asWritten([name])]));

/** The variables that have one value for the whole agent. */
export function withoutPodStandIns(variables: Variables): Variables {
  return new Map([...variables].filter(([name, value]) => POD_STAND_INS.get(name) !== value));
}

/**
 * A `pathPattern` with a group for each of `names`, for the files of an entry's `path`. Undefined: they are in no folder of the kubelet.
 * That folder may be mounted below another one.
 */
export function podPattern(path: string, names: readonly string[]): string | undefined {
  const [folder, layout] = Object.entries(LAYOUTS).find(([one]) => path.includes(one)) ?? [];
  const part = (_: string, name: string) => (names.includes(name) ? `(?P<${name}>${NAME})` : NAME);
  return layout && OURS + folder + layout.replace(/<(\w+)>/g, part);
}

/** Did {@link podPattern} make it? */
export function isPodPattern(pattern: string): boolean {
  return POD_FOLDERS.some((folder) => pattern.startsWith(OURS + folder));
}

// Finds a pod's volume in the kubelet's directory, at pods/UID/volumes/PLUGIN/NAME.
import { closeSync, lstatSync, openSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { errorCode, fileProblem } from "../../../../base/errors.ts";
import type { MountTable } from "../../../files/mounts.ts";
import { O_PATH } from "../../../files/open.ts";
import type { PodMount } from "./catalog.ts";

const EMPTY_DIR = "kubernetes.io~empty-dir";
/** A CSI volume is mounted one level below its directory. */
const CSI = "kubernetes.io~csi";
/** A pod chooses the names of these volumes, and could give one the name of a persistent volume. */
const INLINE_PLUGINS = /^kubernetes\.io~(?:empty-dir|secret|configmap|projected|downward-api|git-repo)$/;

export interface HostVolume {
  /** The real path of what the container sees at the mount path. */
  readonly root: string;
  /** The volume's mount point. Undefined for a plain directory, and for a network mount that must not be touched. */
  readonly mountPoint: string | undefined;
}

export interface Unavailable {
  readonly code: "volume-not-mounted" | "volume-unsupported";
  readonly reason: string;
}

export function findVolume(
  { uid, kind, volume, subPath }: Pick<PodMount, "uid" | "kind" | "subPath"> & { readonly volume: string },
  { kubeletDir, mounts }: { readonly kubeletDir: string; readonly mounts: MountTable },
): HostVolume | Unavailable {
  if (subPath === undefined)
    return {
      code: "volume-unsupported",
      reason: "its subPathExpr has a variable from a Secret or a ConfigMap",
    };
  const volumes = join(kubeletDir, "pods", uid, "volumes");
  try {
    const isClaim = kind === "claim" || kind === "ephemeral";
    const plugin = readdirSync(volumes).find(
      (name) =>
        (isClaim ? !INLINE_PLUGINS.test(name) : name === EMPTY_DIR) &&
        readdirSync(join(volumes, name)).includes(volume),
    );
    if (plugin === undefined)
      return {
        code: "volume-unsupported",
        reason: `${volumes} has no volume ${volume}. A hostPath volume is never there`,
      };
    const folder = join(realpathSync(volumes), plugin, volume, plugin === CSI ? "mount" : "");
    const root = join(folder, subPath);
    // The glob walk reports the refusal.
    if (mounts.refusal(join(folder, "file")) !== undefined) return { root, mountPoint: undefined };
    if (kind !== "disk" && mountIdOf(folder) === mountIdOf(dirname(folder)))
      return { code: "volume-not-mounted", reason: `the agent sees nothing mounted at ${folder}` };
    // The kubelet creates a subPath only when its container starts.
    lstatSync(root);
    return { root, mountPoint: kind === "disk" ? undefined : folder };
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return {
      code: "volume-not-mounted",
      reason: `its volume in ${volumes} is not readable: ${fileProblem(error)}`,
    };
  }
}

/** Unlike the device number, this also tells a bind mount from its parent. */
function mountIdOf(path: string): string | undefined {
  const fd = openSync(path, O_PATH);
  try {
    return /^mnt_id:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, "utf8"))?.[1];
  } finally {
    closeSync(fd);
  }
}

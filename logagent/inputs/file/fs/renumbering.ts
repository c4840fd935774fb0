import { join, relative } from "node:path";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Mount } from "./mounts.ts";
import { statOf } from "./stat.ts";

/** These file systems, or their servers, may generate inode numbers on access. The numbers change with the next mount. */
const UNSTABLE_INODE_TYPES = /^(9p|afs|cifs|exfat|fuse|fuse\..+|fuseblk|msdos|smb3|smbfs|vfat)$/;

/** Whether a file on this mount can get another inode number or creation time, and still be the same file. */
export function mayRenumber(mount: Mount, file: Pick<Checkpoint, "path" | "birthtimeNs">): boolean {
  return hasUnstableInodes(mount) || (mount.type === "overlay" && isOfLowerLayer(mount, file));
}

/** Whether inode numbers change when the file system is mounted again. */
export function hasUnstableInodes({ type }: Mount): boolean {
  return UNSTABLE_INODE_TYPES.test(type);
}

/**
 * Whether a file is from a lower layer of an overlay, such as a container image. It is copied up at its first write or chown,
 * and the copy has a new creation time and maybe a new inode number.
 */
function isOfLowerLayer(
  { at, root, options }: Mount,
  { path, birthtimeNs }: Pick<Checkpoint, "path" | "birthtimeNs">,
): boolean {
  if (birthtimeNs === 0n) return false;
  // The mount point has the creation time of the upper layer. All files in that layer are newer.
  const upper = statOf(at);
  if (upper !== undefined && birthtimeNs < upper.birthtimeNs) return true;
  // Outside the container the layers are visible, and the lower one still has the file.
  const inLayer = join(root, relative(at, path));
  return lowerFolders(options).some((folder) => statOf(join(folder, inLayer))?.birthtimeNs === birthtimeNs);
}

/** `lowerdir=/a:/b`; a colon in a name has a backslash before it. Newer kernels may show `lowerdir+=/a` for each. */
function lowerFolders(options: string): readonly string[] {
  return options
    .split(/(?<!\\),/)
    .flatMap((option) => /^(?:lowerdir|lowerdir\+|datadir\+)=(.*)$/s.exec(option)?.[1] ?? [])
    .flatMap((folders) => folders.split(/(?<!\\):+/))
    .map((folder) => folder.replace(/\\(.)/gs, "$1"))
    .filter((folder) => folder.startsWith("/"));
}

import { join, relative } from "node:path";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Mount } from "./mounts.ts";
import { statOf } from "./stat.ts";

/** These file systems, or their servers, may generate inode numbers on access. The numbers change with the next mount. */
const UNSTABLE_INODE_TYPES = /^(9p|afs|cifs|exfat|fuse|fuse\..+|fuseblk|msdos|smb3|smbfs|vfat)$/;

/** Can a file on this mount get another inode number or birth time, and still be the same file? */
export function mayRenumber(mount: Mount, file: Pick<Checkpoint, "path" | "birthtimeNs">): boolean {
  return hasUnstableInodes(mount) || (mount.type === "overlay" && isOfLowerLayer(mount, file));
}

/** Do inode numbers lose their meaning when the file system is mounted again? */
export function hasUnstableInodes({ type }: Mount): boolean {
  return UNSTABLE_INODE_TYPES.test(type);
}

/**
 * Does a file come from a lower layer of an overlay, such as a container image? Such a file is copied to the upper layer at its first
 * write or change of owner. The copy has a new birth time, and may have another inode number.
 */
function isOfLowerLayer(
  { at, root, options }: Mount,
  { path, birthtimeNs }: Pick<Checkpoint, "path" | "birthtimeNs">,
): boolean {
  if (birthtimeNs === 0n) return false;
  // The mount point shows the birth time of the upper layer. All files in that layer are younger.
  const upper = statOf(at);
  if (upper !== undefined && birthtimeNs < upper.birthtimeNs) return true;
  // Outside of the container its layers can be seen, and the lower one still has the file.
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

import { lstatSync, readFileSync, readlinkSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { type Clock, systemClock } from "../../base/async/clock.ts";
import { unlessSystemError } from "../../base/errors.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import { realPathOf, statOf } from "./stat.ts";

export const MOUNT_INFO = "/proc/self/mountinfo";
/** The mount table is reread after this long. */
export const MOUNTS_AGE_MAX_MS = 1_000;
/** A path may go through this many links. The kernel has the same limit. */
const LINKS_MAX = 40;

/** These types depend on a server or daemon that may hang. With `autofs`, an access may mount any type. */
const NETWORK_TYPES =
  /^(nfs|nfs4|cifs|smb3|smbfs|afs|autofs|beegfs|ceph|coda|davfs|gpfs|glusterfs|lustre|ncpfs|orangefs|panfs|fuse|fuse\..+)$/;
/** Local programs that serve this machine's disks, or pass their data through. */
const LOCAL_FUSE_TYPES = /^fuse\.(bindfs|encfs|gocryptfs|lxcfs|mergerfs|ntfs-3g|overlayfs|fuse-overlayfs)$/;
/** The kernel generates these files when they are read. They may have no size, have no end, or block. */
const KERNEL_TYPES =
  /^(binfmt_misc|bpf|cgroup2?|configfs|debugfs|devpts|efivarfs|fusectl|mqueue|nsfs|proc|pstore|rpc_pipefs|securityfs|selinuxfs|sysfs|tracefs)$/;

/** Local file systems that only this kernel changes, with no layer in between. */
const DIRECT_TYPES = /^(ext[234]|xfs|btrfs|f2fs|zfs|tmpfs)$/;

/** These file systems, or their servers, may generate inode numbers on access. The numbers change with the next mount. */
const UNSTABLE_INODE_TYPES = /^(9p|afs|cifs|exfat|fuse|fuse\..+|fuseblk|msdos|smb3|smbfs|vfat)$/;

/** One mounted file system. */
export interface Mount {
  readonly at: string;
  readonly type: string;
  /** The directory of the file system that is mounted. It is "/" except for a bind mount or a subvolume. */
  readonly root: string;
  /** The file system's options, as the kernel shows them: `rw,lowerdir=…`. */
  readonly options: string;
}

/** Why nothing is read at a path. */
export interface MountRefusal {
  readonly kind: "network" | "kernel" | "outside allow";
  /** Says what the path is, and what was expected. It follows "Cannot read <path>: ". */
  readonly why: string;
}

/**
 * Tells which paths are on file systems that must not be touched, or have nothing to ship. It reads only the kernel's list of
 * mounts, because access to a hanging mount would block the caller.
 */
export class MountTable {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #allowsNetwork: boolean;
  readonly #read: () => string;
  #text = "";
  #mounts: ReadonlyMap<string, Mount> = new Map();
  #hasNetwork = false;
  /** The directories that have a mount point in them. */
  #parents: ReadonlySet<string> = new Set();
  /** Caches the last lookup, because consecutive files are usually in one directory. */
  #last: { readonly folder: string; readonly mount: Mount | undefined } | undefined;
  #version = 0;
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    options: {
      readonly clock?: Pick<Clock, "monotonicMs">;
      readonly allowsNetwork?: boolean;
      /** In the format of `/proc/self/mountinfo`. */
      readonly read?: () => string;
    } = {},
  ) {
    this.#clock = options.clock ?? systemClock;
    this.#allowsNetwork = options.allowsNetwork ?? false;
    this.#read = options.read ?? readMountInfo;
  }

  /** Makes the next lookup read the kernel's list again. */
  expire(): void {
    this.#readAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Checks the path of an open file, as the kernel gives it. */
  refusal(path: string): MountRefusal | undefined {
    return this.#refusalOf(this.mountOf(path));
  }

  /** The mount that a path is on. The path's links must be resolved. Undefined: the kernel has no list of mounts. */
  mountOf(path: string): Mount | undefined {
    this.#refresh();
    const folder = dirname(path);
    if (this.#last?.folder !== folder) this.#last = { folder, mount: this.#mountAbove(folder) };
    return (this.#parents.has(folder) ? this.#mounts.get(path) : undefined) ?? this.#last.mount;
  }

  #mountAbove(folder: string): Mount | undefined {
    for (let at = folder; ; at = dirname(at)) {
      const mount = this.#mounts.get(at);
      if (mount !== undefined || at === "/") return mount;
    }
  }

  /**
   * Checks whether the path itself is a refused mount point. The path must not be a link, and its directory must have passed
   * the check.
   */
  refusalAt(path: string): MountRefusal | undefined {
    this.#refresh();
    return this.#refusalOf(this.#mounts.get(path));
  }

  /** Checks any other path. Follows its links one by one, but never into a refused mount. */
  refusalBehind(path: string): MountRefusal | undefined {
    const direct = this.refusal(path);
    if (direct !== undefined || !this.#hasNetwork || this.#allowsNetwork) return direct;
    let at = "/";
    let links = 0;
    for (let rest = namesOf(path); rest.length > 0;) {
      const [name = "", ...others] = rest;
      const next = join(at, name);
      const refused = this.refusal(next);
      if (refused !== undefined) return refused;
      const target = targetOf(next);
      if (target !== undefined && ++links > LINKS_MAX) return undefined;
      rest = target === undefined ? others : [...namesOf(target), ...others];
      if (target === undefined) at = next;
      else if (target.startsWith("/")) at = "/";
    }
    return undefined;
  }

  /** Increases with each mount and unmount. */
  get version(): number {
    this.#refresh();
    return this.#version;
  }

  /** Rereads the table now, and returns its text. */
  reread(): string {
    this.#readAtMs = Number.NEGATIVE_INFINITY;
    this.#refresh();
    return this.#text;
  }

  /** Whether a directory's mtime and inotify events reflect all changes to its files. The directory must not be refused. */
  showsChangesIn(folder: string): boolean {
    const real = realPathOf(folder);
    return real !== undefined && this.#whyIndirect(real) === undefined;
  }

  /** Why a watch on a directory would miss changes at its path, as a clause about it. No event reports that a symlink was switched. */
  whyUnwatchable(folder: string): string | undefined {
    const real = realPathOf(folder);
    if (real === undefined) return "is missing or inaccessible";
    return real === folder ? this.#whyIndirect(real) : "has a symlink in its path";
  }

  #whyIndirect(real: string): string | undefined {
    const { type = "an unknown file system" } = this.mountOf(real) ?? {};
    if (!DIRECT_TYPES.test(type)) return `is on ${type}`;
    return this.#parents.has(real) ? "contains a mount point" : undefined;
  }

  /** Like `realPathOf`, but a path that leads to a refused mount is left as it is, because following it may hang. */
  safeRealPath(path: string): string | undefined {
    return this.refusalBehind(path) === undefined ? realPathOf(path) : path;
  }

  /** The real path of a symlink, or the path that a dangling one names. Undefined if the path is not a symlink, or is refused. */
  linkTarget(path: string): string | undefined {
    const target = this.refusalBehind(path) === undefined ? targetOf(path) : undefined;
    if (target === undefined) return undefined;
    return realPathOf(path) ?? resolve(realPathOf(dirname(path)) ?? dirname(path), target);
  }

  #refusalOf(mount: Mount | undefined): MountRefusal | undefined {
    if (mount === undefined) return undefined;
    const { type, at } = mount;
    if (KERNEL_TYPES.test(type)) {
      return {
        kind: "kernel",
        why: `it is on a virtual file system (${type} at ${at}), which is not supported`,
      };
    }
    if (this.#allowsNetwork || !isNetwork(type)) return undefined;
    return {
      kind: "network",
      why:
        `it is on a network mount (${type} at ${at}), which can hang and block all other files; ` +
        "to read it anyway, set networkMounts: true in the agent config",
    };
  }

  #refresh(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#readAtMs < MOUNTS_AGE_MAX_MS) return;
    this.#readAtMs = nowMs;
    const text = this.#read();
    // A failed read, as without a free descriptor, must not end the refusals.
    if (text === this.#text || text === "") return;
    this.#text = text;
    this.#mounts = mountsByPoint(text);
    this.#parents = new Set(this.#mounts.keys().map(dirname));
    this.#last = undefined;
    this.#version += 1;
    this.#hasNetwork = [...this.#mounts.values()].some(({ type }) => isNetwork(type));
  }
}

export function isNetwork(type: string): boolean {
  return NETWORK_TYPES.test(type) && !LOCAL_FUSE_TYPES.test(type);
}

/** Returns "" if the kernel has no such list. Then no mount is known, and none is refused. */
function readMountInfo(): string {
  return unlessSystemError(() => readFileSync(MOUNT_INFO, "utf8")) ?? "";
}

/** proc(5): `36 35 98:0 /from /mount/point options … - type source options`. The last mount at a mount point hides earlier ones. */
function mountsByPoint(text: string): ReadonlyMap<string, Mount> {
  const mounts = new Map<string, Mount>();
  for (const line of text.split("\n")) {
    const [before = "", behind = ""] = line.split(" - ");
    const [, , , root = "", point] = before.split(" ");
    const [type = "", , options = ""] = behind.split(" ");
    if (point === undefined || type === "") continue;
    const at = unescaped(point);
    mounts.set(at, { at, type, root: unescaped(root), options: unescaped(options) });
  }
  return mounts;
}

/** The paths at which two texts of the table differ. */
export function changedMountPoints(before: string, after: string): readonly string[] {
  const changed = new Set(before.split("\n")).symmetricDifference(new Set(after.split("\n")));
  return [...mountsByPoint([...changed].join("\n")).keys()];
}

/** mountinfo writes space, tab, newline and backslash in octal. */
function unescaped(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}

function namesOf(path: string): readonly string[] {
  return path.split("/").filter((name) => name !== "");
}

/** The target of a link. Undefined: the path is not a link, or cannot be checked. Opening it then reports the error. */
export function targetOf(path: string): string | undefined {
  return unlessSystemError(() =>
    lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : undefined,
  );
}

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

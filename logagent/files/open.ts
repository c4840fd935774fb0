import { type BigIntStats, closeSync, constants, openSync, readlinkSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { errorCode, unlessSystemError } from "../../base/errors.ts";
import { statOpenFile } from "../../base/fs/file-stats.ts";
import { compileGlob, matchesAny } from "../../base/patterns/glob.ts";
import { type Problem, problem } from "../../conf/diagnostics/problems.ts";
import { type FileIdentity, stableKeyOf } from "../state/checkpoints/checkpoint.ts";
import type { MountRefusal, MountTable } from "./mounts.ts";
import { fileErrorProblem, refusalProblem, wrongTypeProblem } from "./problems.ts";

/** The kernel adds this suffix to the path of an open file that was deleted. */
const DELETED = / \(deleted\)$/;
const READ = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY;
/** Resolves a path to a descriptor, without opening the file. Node has no constant for it. */
export const O_PATH = 0o10000000;
export const O_CLOEXEC = 0o2000000;

export interface OpenedFile {
  readonly fd: number;
  readonly stats: BigIntStats;
  /** The real path, from /proc. */
  readonly path: string;
}

export type OpenResult =
  | ({ readonly kind: "open" } & OpenedFile)
  /** The file disappeared between the scan and the open. */
  | { readonly kind: "gone" }
  | { readonly kind: "refused"; readonly problem: Problem };

export interface OpenLimits {
  readonly allow: AllowList;
  readonly mounts: MountTable;
  readonly own?: OwnFiles | undefined;
  /** Undefined: symlinks may lead to any path that `allow` covers. */
  readonly confine?: Confine | undefined;
}

/**
 * Restricts where symlinks may lead. `path` resolves to `real`, and its lines would be shipped as those of `logPath`. Returns the
 * path that `allow` must cover, or why the file is refused.
 */
export type Confine = (file: Readonly<Record<"path" | "logPath" | "real", string>>) => string | Problem;

/** Recognizes the files that the agent itself writes. */
export interface OwnFiles {
  /** Increases when the set of files may have grown. */
  readonly version: number;
  /** Describes the file, to complete "it is …". Undefined if it is not the agent's. `path` is a real path. */
  whatIs(path: string, file: FileIdentity): string | undefined;
}

/** The paths that may be opened. Pass the path that the kernel gives for an open descriptor, with links resolved. */
export interface AllowList {
  readonly patterns: readonly string[];
  allows(path: string): boolean;
  /** Explains why a path is not allowed. */
  whyNot(path: string): string;
}

/** A file as a scan found it. */
interface FoundFile {
  readonly path: string;
  readonly stats: FileIdentity;
  /** The log that it may belong to. Defaults to `path`. */
  readonly logPath?: string | undefined;
}

/**
 * Opens a file for reading without blocking (a FIFO would block). It checks the type and the real path of the descriptor before
 * the first read. A check before the open is not enough, because the path could lead to another file by then.
 */
export function openLogFile(path: string, limits: OpenLimits, logPath = path): OpenResult {
  let fd: number | undefined;
  try {
    // Where links are hostile, nothing is opened before the check: opening a device can have effects.
    fd = openSync(path, limits.confine === undefined ? READ : O_PATH);
    const result = checkOpened(fd, { path, logPath }, limits);
    if (result.kind !== "open") return result;
    if (limits.confine !== undefined) return { ...result, fd: openSync(`/proc/self/fd/${fd}`, READ) };
    fd = undefined;
    return result;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return { kind: "gone" };
    return { kind: "refused", problem: fileErrorProblem("open", path, error) };
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Like {@link openLogFile}, but the file counts as gone if another file has taken its name since the scan. */
export function openAgain(found: FoundFile, limits: OpenLimits): OpenResult {
  const opened = openLogFile(found.path, limits, found.logPath);
  if (opened.kind !== "open" || stableKeyOf(opened.stats) === stableKeyOf(found.stats)) return opened;
  closeSync(opened.fd);
  return { kind: "gone" };
}

/** Opens a file, calls `read`, and closes it. Undefined if it can't be opened or read, or another file has taken its name. */
export function peek<T>(
  file: string | FoundFile,
  limits: OpenLimits,
  read: (file: OpenedFile) => T,
): T | undefined {
  const opened = typeof file === "string" ? openLogFile(file, limits) : openAgain(file, limits);
  if (opened.kind !== "open") return undefined;
  try {
    return unlessSystemError(() => read(opened));
  } finally {
    closeSync(opened.fd);
  }
}

/**
 * Like {@link peek}, for a file that has passed the limits before. Any other file at the path is never opened for reading. `read` gets
 * the size.
 */
export function peekKnown<T>(
  file: FileIdentity & { readonly path: string },
  read: (fd: number, size: number) => T,
): T | undefined {
  const opened: number[] = [];
  const open = (path: string, flags: number) => {
    const fd = openSync(path, flags);
    opened.push(fd);
    return fd;
  };
  try {
    return unlessSystemError(() => {
      const fd = open(file.path, O_PATH);
      const stats = statOpenFile(fd);
      if (!stats.isFile() || stableKeyOf(stats) !== stableKeyOf(file)) return undefined;
      return read(open(`/proc/self/fd/${fd}`, READ), Number(stats.size));
    });
  } finally {
    for (const fd of opened) closeSync(fd);
  }
}

/** Why the file can't be opened. Undefined if it can, or if it does not exist. */
export function openProblem(path: string, limits: OpenLimits): Problem | undefined {
  const opened = openLogFile(path, limits);
  if (opened.kind === "open") closeSync(opened.fd);
  return opened.kind === "refused" ? opened.problem : undefined;
}

/** The current path of an open file, or undefined if it was deleted, or moved to a path longer than PATH_MAX. */
export function currentPath(fd: number): string | undefined {
  try {
    const path = pathOf(fd);
    return DELETED.test(path) ? undefined : path;
  } catch (error) {
    if (errorCode(error) === "ENAMETOOLONG") return undefined;
    throw error;
  }
}

/** Whether an open file had this real path when it was deleted. */
export function wasDeletedAt(fd: number, path: string): boolean {
  return unlessSystemError(() => pathOf(fd)) === `${path} (deleted)`;
}

/** The problem to report if an entry matches one of the agent's own files. `real` is the real path. */
export function ownFileProblem(
  { path, stats, real }: { readonly path: string; readonly stats: FileIdentity; readonly real: string },
  own: OwnFiles | undefined,
): Problem | undefined {
  const what = own?.whatIs(real, stats);
  return what === undefined ? undefined : problem("own-output", { path, reason: what });
}

/**
 * Compiles the `allow` option; names that start with a dot are included. The pods' directories in `kubeletDir` are never allowed,
 * because they hold Secrets. Throws CodedError "EGLOB".
 */
export function compileAllowList(patterns: readonly string[], kubeletDir?: string): AllowList {
  const globs = patterns.flatMap((pattern) => compileGlob(pattern, { dot: true }));
  const pods = kubeletDir && join(kubeletDir, "pods");
  const realPods = pods && `${unlessSystemError(() => realpathSync(pods)) ?? pods}/`;
  const isOfPod = (path: string) => realPods !== undefined && path.startsWith(realPods);
  return {
    patterns,
    allows: (path) => matchesAny(globs, path) && !isOfPod(path),
    whyNot: (path) =>
      isOfPod(path)
        ? "it is in kubernetes.kubeletDir, which only entries with kubernetes.volumes can read"
        : `it is outside every path that "allow" names: ${patterns.join(", ")}`,
  };
}

/** The path that an open file has, or had when it was deleted. */
export function lastPath(fd: number): string {
  return pathOf(fd).replace(DELETED, "");
}

function pathOf(fd: number): string {
  return readlinkSync(`/proc/self/fd/${fd}`);
}

function checkOpened(
  fd: number,
  { path, logPath }: Readonly<Record<"path" | "logPath", string>>,
  { allow, mounts, own, confine }: OpenLimits,
): OpenResult {
  try {
    const stats = statOpenFile(fd);
    if (!stats.isFile()) return { kind: "refused", problem: wrongTypeProblem(path, stats) };
    const real = lastPath(fd);
    const allowed = confine?.({ path, logPath, real }) ?? real;
    if (typeof allowed !== "string") return { kind: "refused", problem: allowed };
    const loop = ownFileProblem({ path, stats, real }, own);
    if (loop !== undefined) return { kind: "refused", problem: loop };
    const refusal: MountRefusal | undefined = allow.allows(allowed)
      ? mounts.refusal(real)
      : { kind: "outside allow", why: allow.whyNot(allowed) };
    if (refusal === undefined) return { kind: "open", fd, stats, path: real };
    return { kind: "refused", problem: refusalProblem(path, refusal, real) };
  } catch (error) {
    return { kind: "refused", problem: fileErrorProblem("stat", path, error) };
  }
}

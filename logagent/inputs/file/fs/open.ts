import { type BigIntStats, closeSync, constants, openSync, readlinkSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { compileGlob, matchesAny } from "../../../../base/patterns/glob.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { type FileIdentity, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { MountRefusal, MountTable } from "./mounts.ts";
import { fileErrorProblem, refusalProblem, wrongTypeProblem } from "./problems.ts";

/** The kernel adds this suffix to the path of an open file that was deleted. */
const DELETED = / \(deleted\)$/;

export interface OpenedFile {
  readonly fd: number;
  readonly stats: BigIntStats;
  /** As the kernel gives it, links resolved. */
  readonly path: string;
}

export type OpenResult =
  | ({ readonly kind: "open" } & OpenedFile)
  /** It went away between the look and the opening. */
  | { readonly kind: "gone" }
  | { readonly kind: "refused"; readonly problem: Problem };

/** The limits on the files that may be read. */
export interface OpenLimits {
  readonly allow: AllowList;
  readonly mounts: MountTable;
  readonly own?: OwnFiles | undefined;
}

/** Tells the files that the agent writes itself. */
export interface OwnFiles {
  /** Goes up when more files may have become its own. */
  readonly version: number;
  /** Words that follow "it is". Undefined: the file may be read. `path` has its links resolved. */
  whatIs(path: string, file: FileIdentity): string | undefined;
}

/** The paths that may be opened. Pass the path that the kernel gives for an open descriptor, with links resolved. */
export interface AllowList {
  readonly patterns: readonly string[];
  allows(path: string): boolean;
}

/** A file that a look has found under this name. */
interface FoundFile {
  readonly path: string;
  readonly stats: FileIdentity;
}

/**
 * Opens a file for reading without blocking (a FIFO would block). It checks the type and the real path of the descriptor before
 * the first read. A check before the open is not enough, because the path could lead to another file by then.
 */
export function openLogFile(path: string, limits: OpenLimits): OpenResult {
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return { kind: "gone" };
    return { kind: "refused", problem: fileErrorProblem("open", path, error) };
  }
  const result = checkOpened(fd, path, limits);
  if (result.kind !== "open") closeSync(fd);
  return result;
}

/** As {@link openLogFile}, for a file that a look has found. It counts as gone if another file has its name by now. */
export function openAgain(found: FoundFile, limits: OpenLimits): OpenResult {
  const opened = openLogFile(found.path, limits);
  if (opened.kind !== "open" || stableKeyOf(opened.stats) === stableKeyOf(found.stats)) return opened;
  closeSync(opened.fd);
  return { kind: "gone" };
}

/**
 * Calls `read` on the file at a path, and returns its result. Undefined: the file can't be opened or read, or another one has the name
 * of a found file by now.
 */
export function peek<T>(
  file: string | FoundFile,
  limits: OpenLimits,
  read: (file: OpenedFile) => T,
): T | undefined {
  const opened = typeof file === "string" ? openLogFile(file, limits) : openAgain(file, limits);
  if (opened.kind !== "open") return undefined;
  try {
    return read(opened);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  } finally {
    closeSync(opened.fd);
  }
}

/** Why the file can't be opened. Undefined if it can, or if it does not exist. */
export function openProblem(path: string, limits: OpenLimits): Problem | undefined {
  const opened = openLogFile(path, limits);
  if (opened.kind === "open") closeSync(opened.fd);
  return opened.kind === "refused" ? opened.problem : undefined;
}

/** Where an open file is now; undefined when that name is gone. */
export function currentPath(fd: number): string | undefined {
  const path = pathOf(fd);
  return DELETED.test(path) ? undefined : path;
}

/** The problem of an entry that matches a file of the agent. `real` is the path with its links resolved. Undefined: it is no such file. */
export function ownFileProblem(
  { path, stats, real }: { readonly path: string; readonly stats: FileIdentity; readonly real: string },
  own: OwnFiles | undefined,
): Problem | undefined {
  const what = own?.whatIs(real, stats);
  return what === undefined ? undefined : problem("own-output", { path, reason: what });
}

/** Compiles the `allow` option; names that start with a dot are included. Throws CodedError "EGLOB". */
export function compileAllowList(patterns: readonly string[]): AllowList {
  const globs = patterns.flatMap((pattern) => compileGlob(pattern, { dot: true }));
  return { patterns, allows: (path) => matchesAny(globs, path) };
}

function pathOf(fd: number): string {
  return readlinkSync(`/proc/self/fd/${fd}`);
}

function checkOpened(fd: number, path: string, { allow, mounts, own }: OpenLimits): OpenResult {
  try {
    const stats = statOpenFile(fd);
    if (!stats.isFile()) return { kind: "refused", problem: wrongTypeProblem(path, stats) };
    const real = pathOf(fd).replace(DELETED, "");
    const loop = ownFileProblem({ path, stats, real }, own);
    if (loop !== undefined) return { kind: "refused", problem: loop };
    const refusal: MountRefusal | undefined = allow.allows(real)
      ? mounts.refusal(real)
      : {
          kind: "outside allow",
          why: `it is outside every path that "allow" names: ${allow.patterns.join(", ")}`,
        };
    if (refusal === undefined) return { kind: "open", fd, stats, path: real };
    return { kind: "refused", problem: refusalProblem(path, refusal, real) };
  } catch (error) {
    return { kind: "refused", problem: fileErrorProblem("stat", path, error) };
  }
}

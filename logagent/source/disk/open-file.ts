import { type BigIntStats, closeSync, constants, openSync, readlinkSync } from "node:fs";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { statOpenFile } from "../../../base/file-stats.ts";
import type { FileIdentity } from "../../checkpoint/record.ts";
import { lastingKeyOf } from "../../checkpoint/record.ts";
import type { AllowList } from "./allow-list.ts";
import type { MountTable } from "./mount-table.ts";
import type { OwnFiles } from "./own-files.ts";
import { ownFileProblem } from "./own-files.ts";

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
  /** `problem` is a sentence for people. `isExhausted`: the kernel has no descriptor left for us. */
  | { readonly kind: "refused"; readonly problem: string; readonly isExhausted?: boolean };

/** The limits on the files that may be read. */
export interface OpenLimits {
  readonly allow: AllowList;
  readonly mounts: MountTable;
  readonly own?: OwnFiles | undefined;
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
    const code = errorCode(error);
    if (code === "ENOENT") return { kind: "gone" };
    const isExhausted = code === "EMFILE" || code === "ENFILE";
    return { kind: "refused", problem: `Cannot open ${path}: ${explain(error)}`, isExhausted };
  }
  const result = inspect(fd, path, limits);
  if (result.kind !== "open") closeSync(fd);
  return result;
}

/** A file that a look has found under this name. */
interface FoundFile {
  readonly path: string;
  readonly stats: FileIdentity;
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

/** As {@link openLogFile}, for a file that a look has found. It counts as gone if another file has its name by now. */
export function openAgain(found: FoundFile, limits: OpenLimits): OpenResult {
  const opened = openLogFile(found.path, limits);
  if (opened.kind !== "open" || lastingKeyOf(opened.stats) === lastingKeyOf(found.stats)) return opened;
  closeSync(opened.fd);
  return { kind: "gone" };
}

/** Where an open file is now; undefined when that name is gone. */
export function presentPath(fd: number): string | undefined {
  const path = pathOf(fd);
  return DELETED.test(path) ? undefined : path;
}

function pathOf(fd: number): string {
  return readlinkSync(`/proc/self/fd/${fd}`);
}

/** The sentence for a path that is no regular file. */
export function wrongKind(path: string, stats: BigIntStats): string {
  const hint = stats.isDirectory() ? ` (for the files in it: ${path.replace(/\/$/, "")}/*)` : "";
  return `Cannot read ${path}: it is ${describeKind(stats)}, expected a regular file${hint}`;
}

/** Names the type of a path that is not a regular file. */
function describeKind(stats: BigIntStats): string {
  if (stats.isDirectory()) return "a directory";
  if (stats.isFIFO()) return "a FIFO";
  if (stats.isSocket()) return "a socket";
  if (stats.isCharacterDevice() || stats.isBlockDevice()) return "a device";
  return "no regular file";
}

function inspect(fd: number, path: string, { allow, mounts, own }: OpenLimits): OpenResult {
  try {
    const stats = statOpenFile(fd);
    if (!stats.isFile()) return { kind: "refused", problem: wrongKind(path, stats) };
    const real = pathOf(fd).replace(DELETED, "");
    const via = real === path ? "" : ` (it leads to ${real})`;
    const loop = ownFileProblem({ path, stats, real }, own);
    if (loop !== undefined) return { kind: "refused", problem: loop };
    if (allow.allows(real)) {
      const refusal = mounts.refusal(real);
      if (refusal === undefined) return { kind: "open", fd, stats, path: real };
      return { kind: "refused", problem: `Cannot read ${path}${via}: ${refusal.why}` };
    }
    const problem = `Cannot read ${path}${via}: expected a path that "allow" names: ${allow.patterns.join(", ")}`;
    return { kind: "refused", problem };
  } catch (error) {
    return { kind: "refused", problem: `Cannot look at ${path}: ${explain(error)}` };
  }
}

function explain(error: unknown): string {
  switch (errorCode(error)) {
    case "EACCES":
    case "EPERM":
      return "permission denied; the agent's user must be able to read it";
    case "EMFILE":
    case "ENFILE":
      return "too many open files; raise the limit of the agent (ulimit -n, LimitNOFILE=)";
    case "ELOOP":
      return "its symbolic links form a loop";
    case "ENXIO":
      return "it is a socket or a device, expected a regular file";
    default:
      return errorMessage(error);
  }
}

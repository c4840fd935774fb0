import { type BigIntStats, lstatSync, readlinkSync, realpathSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { unlessSystemError } from "../../base/errors.ts";
import { statFile } from "../../base/fs/file-stats.ts";
import type { FileIdentity } from "../state/checkpoints/checkpoint.ts";
import { type FileStamp, fileKeyOf } from "./times.ts";

/** Some file systems have a timestamp resolution of two seconds. A more recent timestamp may hide the next change. */
export const FOLDER_SETTLED_MS = 2_500;

/** The longest chain of symlinks that Linux follows. */
const LINKS_MAX = 40;

/** The part of a stat that a scan keeps for each file. */
export interface FileStats extends FileIdentity, Omit<FileStamp, "birthtimeNs"> {
  readonly hasOneName: boolean;
}

/** Undefined: the path does not exist, or access is denied. */
export function statOf(path: string): BigIntStats | undefined {
  return unlessSystemError(() => statFile(path));
}

/** False only if the name is certainly gone. It follows no link. A name that is not UTF-8 is decoded with U+FFFD, so no stat finds it. */
export function mayExist(path: string): boolean {
  if (path.includes("\ufffd")) return true;
  return unlessSystemError(() => lstatSync(path, { throwIfNoEntry: false }) === undefined) !== true;
}

/** Whether the path still leads to this file. The device is ignored, because it may change at a reboot. */
export function isAtItsPath(file: FileIdentity & { readonly path: string }): boolean {
  const stats = statOf(file.path);
  return stats?.ino === file.ino && stats.birthtimeNs === file.birthtimeNs;
}

/** Whether the path leads to this file now. */
export function hasFile(path: string, file: FileIdentity): boolean {
  const now = statOf(path);
  return now !== undefined && fileKeyOf(now) === fileKeyOf(file);
}

/** The path with its links resolved. Undefined: nothing is there, or it can't be reached. */
export function realPathOf(path: string): string | undefined {
  return unlessSystemError(() => realpathSync.native(path));
}

/** When a symlink, or a later one in its chain, was last created or renamed. Infinity if that is unknown. */
export function linkChangedAtMs(path: string, linksLeft = LINKS_MAX): number {
  const atMs = unlessSystemError(() => {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isSymbolicLink() !== true) return 0;
    if (linksLeft === 0) return undefined;
    const next = resolve(realpathSync.native(dirname(path)), readlinkSync(path));
    return Math.max(Math.floor(stats.ctimeMs), linkChangedAtMs(next, linksLeft - 1));
  });
  return atMs ?? Number.POSITIVE_INFINITY;
}

/**
 * A string that changes when a name is added to or removed from a directory. Undefined if one is missing or changed too
 * recently.
 */
export function foldersStamp(folders: Iterable<string>, wallMs: number): string | undefined {
  let stamp = "";
  for (const folder of folders) {
    const stats = statOf(folder);
    if (stats === undefined || wallMs - Number(stats.ctimeMs) < FOLDER_SETTLED_MS) return undefined;
    stamp += `${folder}\0${stats.dev}:${stats.ino}:${stats.mtimeNs}:${stats.ctimeNs}\0`;
  }
  return stamp;
}

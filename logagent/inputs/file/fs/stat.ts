import { type BigIntStats, realpathSync } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import type { FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import type { FileStamp } from "./times.ts";

/** Some file systems keep times in steps of two seconds. A younger time may hide the next change. */
export const FOLDER_SETTLED_MS = 2_500;

/** What a scan keeps of each file. A whole stat has many more fields. */
export interface FileStats extends FileIdentity, Omit<FileStamp, "birthtimeNs"> {
  readonly hasOneName: boolean;
}

/** Undefined: the path does not exist, or access is denied. */
export function statOf(path: string): BigIntStats | undefined {
  return unlessSystemError(() => statFile(path));
}

/** Does the path still lead to this file? The device does not count, because it may change at a reboot. */
export function isAtItsPath(file: FileIdentity & { readonly path: string }): boolean {
  const stats = statOf(file.path);
  return stats?.ino === file.ino && stats.birthtimeNs === file.birthtimeNs;
}

/** The path with its links resolved. Undefined: nothing is there, or it can't be reached. */
export function realPathOf(path: string): string | undefined {
  return unlessSystemError(() => realpathSync.native(path));
}

/** A text that changes when a name comes or goes in one of the folders. Undefined: there is no such text now. */
export function foldersStamp(folders: readonly string[], wallMs: number): string | undefined {
  let stamp = "";
  for (const folder of folders) {
    const stats = statOf(folder);
    if (stats === undefined || wallMs - Number(stats.ctimeMs) < FOLDER_SETTLED_MS) return undefined;
    stamp += `${folder}\0${stats.dev}:${stats.ino}:${stats.mtimeNs}:${stats.ctimeNs}\0`;
  }
  return stamp;
}

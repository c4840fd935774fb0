import { statOf } from "./stat-of.ts";

/** Some file systems keep times in steps of two seconds. A younger time may hide the next change. */
export const FOLDER_SETTLED_MS = 2_500;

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

import { existsSync, mkdirSync, statSync } from "node:fs";
import module from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";

/**
 * Most of the time of a short command goes into compiling its code. Node keeps what it compiled in `$XDG_CACHE_HOME/logagent`,
 * or `~/.cache/logagent`, and a later run takes it from there. Both folders must be the user's own: who can write to them
 * decides what runs. Where that cannot be, the command is slower, and does the same.
 */
export function keepCompiledCode() {
  try {
    const caches = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
    const folder = join(caches, "logagent");
    if ([caches, folder].every(isOwnFolder)) module.enableCompileCache?.(folder);
  } catch {
    // No home, or one that cannot be written to.
  }
}

/**
 * Made if it is not there; not with its parents, for a home that does not exist is not to be.
 *
 * @param {string} path
 */
function isOwnFolder(path) {
  if (!existsSync(path)) mkdirSync(path, { mode: 0o700 });
  return statSync(path).uid === process.getuid?.();
}

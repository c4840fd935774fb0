import { existsSync, mkdirSync, statSync } from "node:fs";
import module from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";

/**
 * Enables Node's compile cache in `$XDG_CACHE_HOME/logagent` or `~/.cache/logagent`, because compilation dominates a
 * short command. The user must own both folders: anyone who can write to them can inject code. Otherwise the command
 * runs without a cache.
 */
export function keepCompiledCode() {
  try {
    const caches = process.env.XDG_CACHE_HOME || join(homedir(), ".cache");
    const folder = join(caches, "logagent");
    if ([caches, folder].every(isOwnFolder)) module.enableCompileCache?.(folder);
  } catch {
    // No home folder, or a read-only one.
  }
}

/**
 * Creates the folder if it's missing. Not recursive, so that a missing home folder isn't created.
 * @param {string} path
 */
function isOwnFolder(path) {
  if (!existsSync(path)) mkdirSync(path, { mode: 0o700 });
  return statSync(path).uid === process.getuid?.();
}

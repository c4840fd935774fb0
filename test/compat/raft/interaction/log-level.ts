import type { Output } from "./output.ts";

const LEVELS: readonly string[] = ["debug", "info", "warn", "error", "fatal", "none"];

/**
 * Our core does not log, so all levels are equivalent, except that "none" also silences command output. Returns etcd's
 * error for an unknown level.
 */
export function setLogLevel(output: Output, name: string): string | undefined {
  const level = name.toLowerCase();
  if (!LEVELS.includes(level)) return `log levels must be either of [${LEVELS.join(" ").toUpperCase()}]`;
  output.isQuiet = level === "none";
  return undefined;
}

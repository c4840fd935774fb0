const PARENT_POLL_MS = 500;
const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Aborts on a stop signal, when stdout is closed, or when the parent npm is gone (npm cannot forward SIGKILL). */
export function abortOnStop(): AbortController {
  const stopping = new AbortController();
  const parent = process.ppid;
  if (process.env.npm_lifecycle_event !== undefined) {
    const orphaned = () => process.ppid !== parent && stopping.abort();
    setInterval(orphaned, PARENT_POLL_MS).unref();
  }
  for (const name of STOP_SIGNALS) process.on(name, () => stopping.abort());
  process.stdout.on("error", () => stopping.abort());
  return stopping;
}

/** Prints the usage, and returns the exit code: 0 for `--help`, 2 for a usage error. */
export function printUsage(parsed: "help" | { readonly problem: string }, usage: string): number {
  if (parsed === "help") {
    process.stdout.write(usage);
    return 0;
  }
  process.stderr.write(`${parsed.problem}\n${usage}`);
  return 2;
}

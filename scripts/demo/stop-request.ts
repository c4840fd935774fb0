const PARENT_POLL_MS = 500;
const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Aborts at the first of the signals, when there is nobody left to read what is printed, or when the npm that started this
 * is gone (it hands on SIGTERM, but cannot hand on SIGKILL).
 */
export function stopRequest(): AbortController {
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

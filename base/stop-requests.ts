/** A signal, or the exit of the npm process that started this one. */
export type StopRequest = "SIGTERM" | "SIGINT" | "npm has ended";

const SIGNALS = ["SIGTERM", "SIGINT"] as const;
const PARENT_POLL_MS = 250;

/**
 * Calls `listener` on each request to stop. Returns a function that unsubscribes.
 *
 * `npx logstore` runs npm, a shell and the store. npm forwards a signal to the shell, which dies without forwarding it,
 * so `kill $!` would orphan the store. A process started by npm therefore also stops when its parent exits.
 */
export function onStopRequest(listener: (request: StopRequest) => void): () => void {
  const parent = process.ppid;
  const watch = isCommandOfNpm(process.env) ? setInterval(pollParent, PARENT_POLL_MS).unref() : undefined;
  for (const name of SIGNALS) process.on(name, onSignal);
  // A hangup kills npm. A daemon ignores that signal, and so outlives npm.
  const stopWatching = () => clearInterval(watch);
  if (process.listenerCount("SIGHUP") > 0) process.on("SIGHUP", stopWatching);

  /** Ctrl-C also kills the shell, which must not count as a second request. */
  function onSignal(signal: NodeJS.Signals): void {
    stopWatching();
    listener(signal as (typeof SIGNALS)[number]);
  }
  function pollParent(): void {
    if (process.ppid === parent) return;
    stopWatching();
    listener("npm has ended");
  }
  return () => {
    stopWatching();
    process.off("SIGHUP", stopWatching);
    for (const name of SIGNALS) process.off(name, onSignal);
  };
}

/**
 * Whether npm is waiting for this process: `npx logstore`, or a package.json script that runs only one of our commands.
 * A process that was backgrounded, or started by another program, is meant to outlive its parent.
 */
export function isCommandOfNpm(env: Readonly<Record<string, string | undefined>>): boolean {
  const script = env.npm_lifecycle_script ?? "";
  return /^(exec )?['"]?([^\s'"]*\/)?log(agent|store|ctl)['"]?(\s[^&;|]*)?$/.test(script);
}

import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { doubledMs } from "../../../base/async/backoff.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError, unlessSystemError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import type { ConsoleReady } from "../../../conf/store/listen-urls.ts";
import type { StoreSettings } from "../../../conf/store/settings.ts";
import { logctlCommand } from "../logctl-command.ts";
import type { BoundAddress } from "../transport/client-listeners.ts";
import { consoleArguments, nodeTlsFlags } from "./console-arguments.ts";

const START_MS_MAX = 120_000;
const STOP_MS_MAX = 5_000;
/** The restart backoff resets once the console has run for `maxMs`. */
const RESTART = { baseMs: 500, maxMs: 30_000 };
/** Variables for interactive logctl or for the store's own process. The console must not inherit them. */
const FOREIGN_VARIABLES = /^(?:ETCDCTL_|NOTIFY_SOCKET$|WATCHDOG_|npm_lifecycle_script$)/;

export interface ConsoleChildOptions {
  readonly settings: StoreSettings;
  readonly bound: readonly BoundAddress[];
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborted when the store shuts down. */
  readonly signal: AbortSignal;
}

/**
 * Runs `logctl console` as a child process and restarts it when it exits. A separate process can't delay Raft or crash
 * the store. Resolves once it is listening. Throws CodedError ECONSOLE, or the signal's reason.
 */
export async function startConsoleChild(options: ConsoleChildOptions): Promise<AsyncDisposable> {
  const closing = new AbortController();
  const running = { ...options, signal: AbortSignal.any([options.signal, closing.signal]) };
  const first = runOnce(running);
  if (!(await first.listens)) {
    const reason = await first.ended;
    options.signal.throwIfAborted();
    throw new CodedError("ECONSOLE", `Cannot start the console (--listen-console-urls): ${reason}`);
  }
  const keeping = keepRunning(first.ended, running);
  return {
    [Symbol.asyncDispose]: () => {
      closing.abort();
      return keeping;
    },
  };
}

async function keepRunning(first: Promise<string>, options: ConsoleChildOptions): Promise<void> {
  const { clock, logger, signal } = options;
  for (let ended = first, failures = 0; ; ended = runOnce(options).ended, failures += 1) {
    const startMs = clock.monotonicMs();
    const reason = await ended;
    if (clock.monotonicMs() - startMs >= RESTART.maxMs) failures = 0;
    // Ctrl-C and systemd signal both processes, and the console may exit first. Warn only after the backoff.
    await sleepUnlessAborted(clock, doubledMs(failures, RESTART), { signal });
    if (signal.aborted) return;
    logger.warn({ reason }, "console exited, restarting it");
  }
}

/** `ended` resolves with the exit reason. Neither promise rejects. */
function runOnce({ settings, bound, logger, signal }: ConsoleChildOptions) {
  const args = [
    ...nodeTlsFlags(settings.clientTls),
    ...logctlCommand(),
    ...consoleArguments(settings, bound),
  ];
  const kept = Object.entries(process.env).filter(([name]) => !FOREIGN_VARIABLES.test(name));
  // Disable logctl's compile cache: it lives under the home directory, which is the store's data folder.
  const env = { ...Object.fromEntries(kept), XDG_CACHE_HOME: "/dev/null" };
  const child = spawn(process.execPath, ["--disable-sigusr1", ...args], {
    env,
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [listens, ended] = [Promise.withResolvers<boolean>(), Promise.withResolvers<string>()];
  const killAfter = (ms: number) => setTimeout(() => child.kill("SIGKILL"), ms).unref();
  const starting = killAfter(START_MS_MAX);
  const stop = () => {
    child.kill("SIGTERM");
    killAfter(STOP_MS_MAX);
  };
  const end = (reason: string) => {
    clearTimeout(starting);
    signal.removeEventListener("abort", stop);
    listens.resolve(false);
    ended.resolve(reason);
  };
  let lastOutput: string | undefined;
  signal.addEventListener("abort", stop);
  if (signal.aborted) stop();
  child.on("error", (error) => end(error.message));
  child.on("close", (code, killedBy) => end(lastOutput ?? `it exited with ${killedBy ?? `code ${code}`}`));
  // A spawn that fails for lack of file descriptors has no stdio streams.
  if (child.pid !== undefined) {
    // Make the OOM killer pick the console before the store.
    unlessSystemError(() => writeFileSync(`/proc/${child.pid}/oom_score_adj`, "1000"));
    createInterface(child.stdout).on("line", (line) => {
      const ready = tryParseJson(line) as ConsoleReady | undefined;
      if (ready?.event !== "ready") lastOutput = line;
      else {
        lastOutput = undefined;
        clearTimeout(starting);
        logger.info({ url: ready.url, pid: child.pid }, "the console is ready");
        listens.resolve(true);
      }
    });
  }
  return { listens: listens.promise, ended: ended.promise };
}

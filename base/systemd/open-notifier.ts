import { access } from "node:fs";
import { systemClock as clock } from "../async/clock.ts";
import { errorMessage } from "../errors.ts";
import type { Logger } from "../log/logger.ts";
import type { Notifier } from "./notifier.ts";

const NOBODY: Notifier = {
  ready: () => undefined,
  stopping: () => undefined,
  [Symbol.dispose]: () => undefined,
};

/**
 * The way to the systemd that started this process. Without one it does nothing, and loads nothing. It takes systemd's variables out
 * of `env`, or child processes would report too: journalctl tells its exit status. Never rejects.
 */
export async function openNotifier(env: NodeJS.ProcessEnv, logger: Logger): Promise<Notifier> {
  const socket = env.NOTIFY_SOCKET;
  const watchdogMs = watchdogMsOf(env, process.pid);
  for (const name of ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"]) delete env[name];
  if (socket === undefined || socket === "") return NOBODY;
  try {
    const { openNotifySocket } = await import("./notify-socket.ts");
    const { SystemdNotifier } = await import("./notifier.ts");
    const send = await openNotifySocket(socket);
    return new SystemdNotifier({ send, watchdogMs, proveAlive: passThreadPool, clock, logger });
  } catch (error) {
    logger.error({ socket, reason: errorMessage(error) }, "failed to notify systemd");
    return NOBODY;
  }
}

/** As sd_watchdog_enabled(3). Undefined: this process is not watched. */
export function watchdogMsOf(env: Readonly<NodeJS.ProcessEnv>, pid: number): number | undefined {
  const { WATCHDOG_USEC: microseconds = "", WATCHDOG_PID: watched = String(pid) } = env;
  return /^[1-9]\d*$/.test(microseconds) && watched === String(pid)
    ? Number(microseconds) / 1_000
    : undefined;
}

/** A process whose threads are all stuck still runs its timers, but reads and writes no file. A busy pool answers in its turn. */
function passThreadPool(): Promise<unknown> {
  return new Promise((resolve) => access("/", resolve));
}

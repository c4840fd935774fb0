import { access } from "node:fs";
import { systemClock as clock } from "../async/clock.ts";
import { errorMessage } from "../errors.ts";
import type { Logger } from "../log/logger.ts";
import type { Notifier } from "./notifier.ts";

const NOOP_NOTIFIER: Notifier = {
  ready: () => undefined,
  stopping: () => undefined,
  [Symbol.dispose]: () => undefined,
};

/**
 * Connects to systemd, or returns a no-op notifier if systemd did not start this process. Removes systemd's variables
 * from `env`, or child processes such as journalctl would send notifications too. Never rejects.
 */
export async function openNotifier(env: NodeJS.ProcessEnv, logger: Logger): Promise<Notifier> {
  const socket = env.NOTIFY_SOCKET;
  const watchdogMs = watchdogMsOf(env, process.pid);
  for (const name of ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"]) delete env[name];
  if (socket === undefined || socket === "") return NOOP_NOTIFIER;
  try {
    const { openNotifySocket } = await import("./notify-socket.ts");
    const { SystemdNotifier } = await import("./notifier.ts");
    const send = await openNotifySocket(socket);
    return new SystemdNotifier({ send, watchdogMs, proveAlive: probeThreadPool, clock, logger });
  } catch (error) {
    logger.error({ socket, reason: errorMessage(error) }, "failed to notify systemd");
    return NOOP_NOTIFIER;
  }
}

/** Like sd_watchdog_enabled(3). Undefined if the watchdog is off for this process. */
export function watchdogMsOf(env: Readonly<NodeJS.ProcessEnv>, pid: number): number | undefined {
  const { WATCHDOG_USEC: microseconds = "", WATCHDOG_PID: watched = String(pid) } = env;
  return /^[1-9]\d*$/.test(microseconds) && watched === String(pid)
    ? Number(microseconds) / 1_000
    : undefined;
}

/** Timers still fire when every libuv thread is stuck, so the liveness check goes through the thread pool. */
function probeThreadPool(): Promise<unknown> {
  return new Promise((resolve) => access("/", resolve));
}

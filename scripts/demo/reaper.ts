import { type ChildProcess, spawn } from "node:child_process";
import { Socket } from "node:net";

/**
 * The watchdog reads "add PID" and "drop PID" until EOF, then kills the remaining processes. EOF arrives however the
 * parent dies, including by SIGKILL or a crash, which run no exit handler.
 */
const SCRIPT = `
trap '' INT TERM HUP
pids=
while read -r verb pid; do
  case $verb in
    add) pids="$pids $pid" ;;
    drop) rest=; for p in $pids; do [ "$p" = "$pid" ] || rest="$rest $p"; done; pids=$rest ;;
  esac
done
for p in $pids; do kill -9 "$p"; done
`;

let watchdog: ChildProcess | undefined;
const watched = new Set<number>();

/** Ensures that a process does not outlive this one. */
export function killOnExit(pid: number): void {
  if (watched.size === 0) process.once("exit", killAll);
  watched.add(pid);
  sendToWatchdog(`add ${pid}\n`);
}

/** Call this when the process has exited, because its pid may be reused. */
export function cancelKillOnExit(pid: number): void {
  if (!watched.delete(pid)) return;
  sendToWatchdog(`drop ${pid}\n`);
  if (watched.size === 0) process.removeListener("exit", killAll);
}

function killAll(): void {
  for (const pid of watched) {
    try {
      process.kill(pid, "SIGKILL");
    } catch (error) {
      // ESRCH: it has already exited. After any other error, the watchdog kills the rest.
      if (!(error instanceof Error && "code" in error && error.code === "ESRCH")) throw error;
    }
  }
}

function sendToWatchdog(line: string): void {
  if (watchdog === undefined) {
    // A separate session, so that Ctrl-C does not reach the watchdog.
    watchdog = spawn("sh", ["-c", SCRIPT], { stdio: ["pipe", "ignore", "ignore"], detached: true });
    watchdog.unref();
    if (watchdog.stdin instanceof Socket) watchdog.stdin.unref();
  }
  watchdog.stdin?.write(line);
}

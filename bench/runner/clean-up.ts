import { constants } from "node:os";

/** Turns signals into `process.exit()`, so that the exit handlers run and remove gigabytes of temporary files. */
export function cleanUpOnSignals(): void {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
}

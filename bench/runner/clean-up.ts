import { constants } from "node:os";

/** A signal would end the process without its exit handlers, and those remove gigabytes of temporary files. */
export function cleanUpOnSignals(): void {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
}

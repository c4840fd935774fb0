import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { errorMessage } from "../errors.ts";

/** A service may be started without a PATH. */
const SYSTEM_PATH = "/usr/bin:/bin";
const TIMEOUT_MS = 10_000;

export type FlockResult =
  { readonly kind: "locked" | "taken" } | { readonly kind: "unavailable"; readonly reason: string };

/**
 * Non-blocking flock(2). Node has no binding, so flock(1) runs on an inherited copy of the descriptor. The lock belongs
 * to the open file description: it lasts until `fd` is closed, and works across containers.
 */
export async function tryFlock(fd: number, mode: "exclusive" | "shared"): Promise<FlockResult> {
  try {
    const child = spawn("flock", [mode === "shared" ? "-s" : "-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "pipe", fd],
      env: { PATH: [SYSTEM_PATH, process.env.PATH ?? []].flat().join(":") },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const [[code], stderr] = await Promise.all([once(child, "exit"), child.stderr ? text(child.stderr) : ""]);
    if (code === 0) return { kind: "locked" };
    // BusyBox exits with 1 on any failure, but prints nothing if the lock is taken.
    if (code === 1 && stderr === "") return { kind: "taken" };
    return { kind: "unavailable", reason: stderr.trim() || `flock exited with code ${code}` };
  } catch (error) {
    return { kind: "unavailable", reason: errorMessage(error) };
  }
}

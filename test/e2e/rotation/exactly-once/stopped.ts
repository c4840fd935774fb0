import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { eventually } from "../../../support/process.ts";

/** Runs `work` while a process is paused by SIGSTOP. */
export async function whileStopped<T>(pid: number, work: () => Promise<T>): Promise<T> {
  process.kill(pid, "SIGSTOP");
  try {
    await eventually(() => assert.match(readFileSync(`/proc/${pid}/stat`, "latin1"), /\) T /), {
      intervalMs: 2,
    });
    return await work();
  } finally {
    process.kill(pid, "SIGCONT");
  }
}

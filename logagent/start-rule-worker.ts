import { extname } from "node:path";
import type { Worker } from "node:worker_threads";

/** Starts rule-worker.ts in a clone, and rule-worker.cjs under npm. The packages replace this module (scripts/package/bundle.ts). */
export function startRuleWorker(): Worker {
  const { Worker } = process.getBuiltinModule("node:worker_threads");
  return new Worker(new URL(`rule-worker${extname(import.meta.url)}`, import.meta.url));
}

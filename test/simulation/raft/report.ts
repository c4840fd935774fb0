import type { Outcome } from "./run-seed.ts";

/** Formats a failed run: the last messages, the violation, and the command that reproduces it. */
export function report({ seed, violation, log }: Pick<Outcome, "seed" | "violation" | "log">): string {
  const what = violation instanceof Error ? (violation.stack ?? violation.message) : String(violation);
  return [...log, what, `again: SIM_SEED=${seed} node test/simulation/raft/run.ts`].join("\n");
}

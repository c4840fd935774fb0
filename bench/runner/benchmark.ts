import type { BinName } from "../../test/support/process.ts";

/** The name of the peer that is another version of the agent. */
export const BASELINE = "baseline";

/** One row of a table in bench/RESULTS.md. */
export interface Row {
  readonly work: string;
  readonly unit: string;
  readonly better: "more" | "less";
  readonly ours: number;
  /** Measured in the same run. */
  readonly peer?: { readonly name: string; readonly value: number };
  /** A ratio to the peer, or an absolute value in `unit`. Only the terminal shows it. */
  readonly goal?: { readonly ratio: number } | { readonly value: number };
  /** The cost of the same work if our code did nothing, in `unit`. Measured in the same run. */
  readonly floor?: { readonly name: string; readonly value: number };
}

export interface BenchContext {
  /** How often each contestant runs. */
  readonly rounds: number;
  /** A short smoke run, whose results are not recorded. */
  readonly isQuick: boolean;
  /** Returns the command line of one of our programs, as built for its package. */
  command(program: BinName): Promise<readonly [string, ...string[]]>;
}

/** Each `bench/*.bench.ts` exports one as `benchmark`. It starts and stops everything that it needs. */
export type Benchmark = (context: BenchContext) => Promise<readonly Row[]>;

import type { BinName } from "../../test/support/process.ts";

/** One line of the table in docs/performance.md. */
export interface Row {
  readonly work: string;
  readonly unit: string;
  readonly better: "more" | "less";
  readonly ours: number;
  /** Measured in the same run. */
  readonly peer?: { readonly name: string; readonly figure: number };
  /** So many times as good as the peer, or a figure in `unit`. Absent: the row explains another one. */
  readonly goal?: { readonly ratio: number } | { readonly figure: number };
  /** What is left when our code does nothing, in `unit`. Measured in the same run. */
  readonly wall?: { readonly name: string; readonly figure: number };
}

export interface Setting {
  /** How often each contestant has its turn. */
  readonly rounds: number;
  /** A short run that shows whether the benchmark works. Its figures are not written down. */
  readonly isQuick: boolean;
  /** The command line of one of our programs, as it is built for the package. */
  command(program: BinName): Promise<readonly [string, ...string[]]>;
}

/** Each file `bench/*.bench.ts` exports one, as `benchmark`. It starts what it needs, and stops it. */
export type Benchmark = (setting: Setting) => Promise<readonly Row[]>;

import { UsageError } from "../../errors.ts";

/** A `--load` preset. The numbers match etcdctl's, so that results are comparable. */
export interface Load {
  /** Each client has its own connection and one put in flight. */
  readonly clients: number;
  /** For `check perf`. */
  readonly writesPerSecond: number;
  readonly seconds: number;
  /** For `check datascale`. */
  readonly keys: number;
}

const LOADS: readonly (Load & { readonly names: readonly string[] })[] = [
  { names: ["s", "small"], clients: 50, writesPerSecond: 150, seconds: 60, keys: 10_000 },
  { names: ["m", "medium"], clients: 200, writesPerSecond: 1000, seconds: 60, keys: 100_000 },
  { names: ["l", "large"], clients: 500, writesPerSecond: 8000, seconds: 60, keys: 1_000_000 },
  { names: ["xl", "xLarge"], clients: 1000, writesPerSecond: 15_000, seconds: 60, keys: 3_000_000 },
];

/** Throws UsageError. */
export function loadOf(name: string): Load {
  const load = LOADS.find(({ names }) => names.includes(name));
  if (load === undefined) throw new UsageError(`unknown load option ${name}`);
  return load;
}

import process from "node:process";

/** How often a randomized test repeats. `npm test` and CI repeat less, to stay within minutes. `npm run test:all` sets TEST_ALL_SEEDS=1. */
export function seedCount({ quick, all }: { readonly quick: number; readonly all: number }): number {
  return process.env.TEST_ALL_SEEDS ? all : quick;
}

import process from "node:process";

/** How often a randomized test repeats. `npm test` repeats less, to stay within minutes. The nightly run and `npm run test:all` set TEST_ALL_SEEDS=1. */
export function seedCount({ quick, all }: { readonly quick: number; readonly all: number }): number {
  return process.env.TEST_ALL_SEEDS ? all : quick;
}

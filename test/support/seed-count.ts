import process from "node:process";

/** How often a long randomized test repeats. The nightly run and `npm run test:all` set TEST_ALL_SEEDS=1. */
export function seedCount({ ci, all }: { readonly ci: number; readonly all: number }): number {
  return process.env.TEST_ALL_SEEDS ? all : ci;
}

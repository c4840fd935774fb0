import { createCipheriv, hash } from "node:crypto";
import process from "node:process";

/**
 * The seed of every randomized test. It is fixed, so that a new failure points to a code change.
 * `npm run soak -- tests` sets the variable to new seeds.
 */
export const TEST_SEED = Number(process.env.TEST_SEED ?? 1);

/** Returns a source of incompressible bytes that are the same in each run, to use instead of crypto's `randomBytes`. */
export function seededBytes(): (length: number) => Buffer {
  const keystream = createCipheriv("aes-256-ctr", hash("sha256", `${TEST_SEED}`, "buffer"), Buffer.alloc(16));
  return (length) => keystream.update(Buffer.alloc(length));
}

import { fstatSync } from "node:fs";
import type { BytesHash } from "../../../state/checkpoints/checkpoint.ts";
import { descriptorOf, type FileBytes } from "../disk/probe.ts";

/**
 * The size of a content whose `head` was just read for the first time. `size` was measured before that. The file may have been truncated
 * in between, so that the two are of different contents. Only a size that it still has counts. Throws what `fstat` throws.
 */
export function firstSize(file: FileBytes, head: BytesHash, size: number): number {
  const sizeNow = size === 0 ? 0 : fstatSync(descriptorOf(file)).size;
  return Math.max(head.length, Math.min(size, sizeNow));
}

// Pairs of histories that leave the same traces on disk. In one of each pair equal bytes are two lines, and to drop them would lose one.
import type { Content } from "../content.ts";
import type { Facts } from "../facts.ts";

/**
 * How often a program has written the bytes that these contents share. A copy does not count. What a file keeps when it is shortened
 * counts again: a program that empties the file and writes the same beginning leaves the same traces.
 */
export function timesWritten(holders: readonly Content[]): number {
  return Math.max(1, holders.filter(({ isCopy }) => !isCopy).length);
}

export function mayComeTwice(_holders: readonly Content[], _facts: Facts): boolean {
  return false;
}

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

/** A copy that can't be read shows only its size. So does a generation that was written and rotated between two looks. */
export function isCopyUnread(holders: readonly Content[]): boolean {
  return holders.some(({ isCopy, wasUnreadable }) => isCopy && wasUnreadable);
}

/**
 * A file is copied and emptied, and leaves its path before an agent has kept a note of that. A file that is deleted, and whose successor
 * gets the same bytes and is rotated, leaves the same traces.
 */
export function isCopyOfVanished(holders: readonly Content[], { world }: Facts): boolean {
  const hasLeft = ({ isCopy, isCut, inode, lane }: Content) => !isCopy && isCut && world.at(lane) !== inode;
  return holders.some(({ isCopy }) => isCopy) && holders.some(hasLeft);
}

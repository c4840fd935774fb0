// Pairs of histories that leave the same traces on disk. In one of each pair equal bytes are two lines, and to drop them would lose one.
import type { Content } from "../content.ts";
import type { Facts } from "../facts.ts";

/**
 * How often a program has written the bytes that these contents share before `to`. What is copied does not count. What a file keeps when it is shortened
 * counts again: a program that empties the file and writes the same beginning leaves the same traces.
 */
export function timesWritten(holders: readonly Content[], to: number): number {
  return Math.max(1, holders.filter(({ isCopy, inheritedTo }) => !isCopy || to > inheritedTo).length);
}

/** A copy can't be compared with its file while one of them can't be read. It may as well be a generation that nobody has seen. */
export function isCopyUnread(holders: readonly Content[]): boolean {
  const isUnread = ({ wasUnreadable, inode }: Content) => wasUnreadable || inode.content.wasUnreadable;
  return holders.some(({ isCopy }) => isCopy) && holders.some(isUnread);
}

/**
 * A file is copied and emptied, and leaves its path before an agent has kept a note of that. A file that is deleted, and whose successor
 * gets the same bytes and is rotated, leaves the same traces.
 */
export function isCopyOfVanished(holders: readonly Content[], { world }: Facts): boolean {
  const hasLeft = ({ isCopy, isCut, inode, lane }: Content) => !isCopy && isCut && world.at(lane) !== inode;
  return holders.some(({ isCopy }) => isCopy) && holders.some(hasLeft);
}

/** A copy with a log's own name, or one that is older than its file by a clock that went back, looks like a log with the same bytes. */
export function isCopyInDisguise(holders: readonly Content[]): boolean {
  const isOlder = (copy: Content) =>
    holders.some(({ isCopy, inode }) => !isCopy && inode.birthNs > copy.inode.birthNs);
  return holders.some((one) => one.isCopy && (one.inode.wasMovedBack === true || isOlder(one)));
}

/** Only times tell a compressed file from one with the same beginning. They say nothing if the clock went back. */
export function isPackedAcrossJump(holders: readonly Content[]): boolean {
  return holders.some(({ isPackedAfterJumpBack }) => isPackedAfterJumpBack);
}

/** A file is shipped under its first name. A copy that is named after a second one, or a later one, looks like a generation of that log. */
export function isCopyOfOtherName(holders: readonly Content[], paths: readonly string[]): boolean {
  const hasOtherName = ({ isCopy, inode }: Content) =>
    !isCopy && (inode.wasMovedBack === true || (inode.wasLinked === true && new Set(paths).size > 1));
  return holders.some(({ isCopy }) => isCopy) && holders.some(hasOtherName);
}

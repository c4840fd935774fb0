// Pairs of histories that leave the same traces on disk. The invariants of the end excuse them. Each one that can cost a line has a row in
// docs/concepts/delivery.md, under "Lost without a loss record".
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import type { Content } from "./content.ts";
import type { Facts } from "./facts.ts";

/** Has the agent read on in a copy of it? No tool sees what was written between a copy and the end of its original. */
export function isCopied(content: Content, { copied, ids }: Facts): boolean {
  return copied.some((id) => ids.mayBe(id, content));
}

/** The later contents of its file that the agent may have taken for its copy. They begin alike, and a true copy may be shorter too. */
export function mistakenCopiesOf(content: Content, facts: Facts): readonly Content[] {
  if (!isCopied(content, facts)) return [];
  const { contents } = facts.world;
  const isLater = (one: Content | undefined) =>
    one?.inode === content.inode && one.number > content.number && one.isOdd;
  const later = contents.filter((next) => isLater(next) || isLater(next.firstTwin));
  const isGrownCopy = (copy: Content) =>
    copy.isCopy &&
    later.some(({ number }) => number < copy.number) &&
    facts.copied.some((id) => facts.ids.mayBe(id, copy) && facts.ids.mayBe(id, content));
  return [...later, ...contents.filter(isGrownCopy)];
}

/** A rotated file went back to its path, was rewritten and was rotated again. Between two looks, a job that redacts it does the same. */
export function looksRedacted({ inode }: Content): boolean {
  return inode.wasMovedBack === true && inode.content.hasMoved;
}

/** A rotated file that had come to rest is not expected to grow right before it is overwritten. */
export function isOverwrittenLate(content: Content): boolean {
  return content.isLate && (content.inode.content.isNoise || looksRedacted(content));
}

/** Without births, a new content in a file that has left its path may be a stranger's. */
export function mayBeStranger(content: Content, { plan, ids }: Facts): boolean {
  return !plan.hasBirthTimes && content.missed && content.hasMoved && !ids.hasOwnId(content);
}

/** Without births, a stranger's file may get the number of a log and begin with all that was seen of it. */
export function isStrangerInItsPlace(content: Content, id: string, { plan, ids }: Facts): boolean {
  const log = plan.hasBirthTimes ? undefined : ids.mintedBefore(id, content);
  return content.isSibling && log !== undefined && content.sharedBytes(log.bytes, 0) >= log.seen;
}

/** A file that gets the number of one that is gone may be taken for that one, without births or within one tick of the clock. */
export function hasReusedNumber({ inode, number }: Content, contents: readonly Content[]): boolean {
  const isEarlier = ({ inode: other, number: otherNumber }: Content) =>
    otherNumber < number && other !== inode && other.ino === inode.ino && other.birthNs === inode.birthNs;
  return contents.some(isEarlier);
}

/** The later contents that have the number of its file and all that was seen of it. Without births they are taken for it. */
export function heirsOfNumber(content: Content, contents: readonly Content[]): readonly Content[] {
  const { inode, number, seen } = content;
  const isHeir = (other: Content) =>
    other.number > number && other.inode.ino === inode.ino && other.sharedBytes(content.bytes, 0) >= seen;
  return inode.birthNs === 0n ? contents.filter(isHeir) : [];
}

/** A file that has another identity, and also a name that is not its log's, is known by nothing. */
export function isRenumberedAndMoved({ isOdd, inode }: Content): boolean {
  return isOdd && inode.formerIno !== undefined;
}

/** Without births, a file that was reported as gone and comes back looks like a new file with the same bytes. */
export function isBackWithoutBirth({ isOdd, missed, inode }: Content): boolean {
  return isOdd && missed && inode.birthNs === 0n;
}

/** A fenced agent holds a deleted file of which the topic knows nothing. Its successor may have shipped and forgotten that file. */
export function isLeftByZombie(content: Content, facts: Facts): boolean {
  const isSaid = ({ file, reason }: LossRecord) =>
    reason === "deleted, and left by its entry" && facts.mayName(file, content);
  return (
    facts.plan.ops.some(({ kind }) => kind === "wake zombie") &&
    content.inode.paths.size === 0 &&
    facts.lossRecords.some(isSaid)
  );
}

/** A compressed copy is read under the id of the file or of its plain copy. The other one is reported as gone. */
export function isAboutPackedCopy(id: string, { ids, world }: Facts): boolean {
  return ids.ownersOf(id, world.contents).some(({ isCopy, packedAt }) => isCopy && packedAt !== undefined);
}

/** Of a file that can't be read, only the size is known. That may be the size of its next content. */
export function isSizeOfNext(size: number, { inode }: Content, { world }: Facts): boolean {
  return world.contents.some(
    (next) => next.inode === inode && next.unreadFrom !== undefined && next.size >= size,
  );
}

/** A twin may have been taken for the copy of a content. Its lost bytes are then reported under that content's id. */
export function isSizeOfTwin(size: number, { firstTwin }: Content, { world }: Facts): boolean {
  return (
    firstTwin !== undefined &&
    world.contents.some((twin) => twin.firstTwin === firstTwin && twin.missed && twin.size >= size)
  );
}

/**
 * A rotated file grows late, and its twin is rewritten. `cp` of the twin over that file leaves the same traces. So the late lines
 * arrive under the twin's id. None is lost.
 */
export function looksCopiedOver(content: Content, contents: readonly Content[]): boolean {
  const isRewrittenTwin = (other: Content) =>
    other !== content && other.firstTwin === content.firstTwin && other.inode.content !== other;
  return content.isLate && content.firstTwin !== undefined && contents.some(isRewrittenTwin);
}

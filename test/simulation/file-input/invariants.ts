import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import type { Arrival } from "./arrivals.ts";
import { ByteSet } from "./byte-set.ts";
import type { Content } from "./content.ts";
import {
  heirsOfNumber,
  isAboutPackedCopy,
  isCopied,
  isLeftByZombie,
  isOverwrittenLate,
  isSizeOfNext,
  isSizeOfTwin,
  looksRedacted,
  mayBeStranger,
  mistakenCopiesOf,
} from "./exceptions.ts";
import type { Facts } from "./facts.ts";
import { ENOUGH } from "./plan.ts";

/** At the end: every byte that there was is where the agent says it is. */
export function checkEnd(facts: Facts): void {
  for (const content of facts.world.contents) if (isPromised(content, facts)) checkContent(content, facts);
  for (const loss of facts.lossRecords) if (!isAboutPackedCopy(loss.file, facts)) checkLoss(loss, facts);
}

function checkContent(content: Content, facts: Facts): void {
  const accounted = accountedFor(content, facts);
  const seenGap = accounted.firstGap(content.seen);
  checkInvariant("what was seen is settled, held or lost", seenGap === undefined, () =>
    say(content, seenGap),
  );
  if (content.isCut) {
    const isSaid =
      content.settled.firstGap(content.size) === undefined ||
      accounted.has(content.seen, Number.POSITIVE_INFINITY);
    const isExcused =
      isOverwrittenLate(content) || isCopied(content, facts) || content.isUnnoticed(facts.world.contents);
    checkInvariant("what nobody saw go may be lost", isSaid || isExcused, () => `${content}`);
  } else if (!content.missed && !isLeftByZombie(content, facts)) {
    const gap = unsettled(content);
    checkInvariant("what is there is settled", gap === undefined, () => say(content, gap));
  }
}

/** The bytes that are settled, held or in a loss record, also as those of a content that can't be told from this one. */
function accountedFor(content: Content, facts: Facts): ByteSet {
  const { contents } = facts.world;
  const bytes = lostOf(content, facts);
  for (const { settled, held } of [
    content,
    ...content.unnoticedSuccessors(contents),
    ...heirsOfNumber(content, contents),
  ]) {
    bytes.addAll(settled);
    bytes.addAll(held);
  }
  for (const { settled } of [...content.unnoticedPredecessors(contents), ...mistakenCopiesOf(content, facts)])
    bytes.addAll(settled);
  return bytes;
}

function checkLoss(loss: LossRecord, facts: Facts): void {
  const { file, to } = loss;
  const { ids, world } = facts;
  const hasCopy = facts.copied.includes(file);
  const about = world.contents.filter(
    (one) => facts.mayName(file, one) || ids.isUnsent(file, one) || (one.isCopy && hasCopy),
  );
  const told = () => `${JSON.stringify(loss)} ${about.join(", ")}`;
  checkInvariant(
    "what is lost is not there",
    about.some(({ isCut, unheld }) => isCut || unheld),
    told,
  );
  if (to === "unknown") return;
  const hadIt = (one: Content) =>
    one.size >= to ||
    one.isCutAmid ||
    isSizeOfNext(to, one, facts) ||
    (hasCopy && isSizeOfTwin(to, one, facts));
  checkInvariant("what is lost was there", about.some(hadIt), told);
}

/** Equal bytes do not make two files one: each is sent under an id of its own. Without births nothing tells them apart. */
export function checkTwins({ plan, world, ids }: Facts): void {
  if (!plan.hasBirthTimes || plan.from === "end" || plan.ops.some(({ kind }) => kind === "jump clock"))
    return;
  // Nor does anything tell apart two files that got one inode number within one tick of the clock.
  const inodes = new Set(world.contents.map(({ inode }) => inode));
  if (new Set(inodes.values().map(({ ino, birthNs }) => `${ino}:${birthNs}`)).size < inodes.size) return;
  const owed = world.contents.filter(({ isCut, missed }) => !isCut && !missed);
  for (const [first, twins] of Map.groupBy(owed, ({ firstTwin }) => firstTwin)) {
    if (first !== undefined)
      checkInvariant("equal contents are each sent", ids.idsOfFirstLine(first) >= twins.length, () =>
        twins.join(", "),
      );
  }
}

/** While the disk cannot read a file, all others are shipped; those behind it at its path after a minute. */
export function checkOthersOfBad(facts: Facts): void {
  // One that was rotated keeps its descriptor until it can be read, and may be one of the last that there are.
  if (facts.plan.openFilesMax < ENOUGH) return;
  for (const content of facts.world.contents) {
    if (!isPromised(content, facts) || content.isCut || content.missed || content.inode.bad !== undefined)
      continue;
    if (isLeftByZombie(content, facts)) continue;
    const gap = unsettled(content);
    checkInvariant("a file that cannot be read stalls no other", gap === undefined, () => say(content, gap));
  }
}

/** The first range of a content that is neither settled nor the unfinished line at its end. */
function unsettled(content: Content): ReturnType<ByteSet["firstGap"]> {
  const there = new ByteSet();
  there.addAll(content.settled);
  there.addAll(content.held);
  return there.firstGap(content.size);
}

/** What was at a path earlier arrives earlier, but for what was written after it had moved. */
export function checkOrderOfLanes({ plan }: Facts, arrivals: readonly Arrival[]): void {
  // Nothing tells the older file: neither its birth nor its last change.
  if (!plan.hasBirthTimes && plan.tickMs > 0) return;
  // After a restart births are all there is, and they went back.
  if (plan.ops.some(({ kind }) => kind === "jump clock")) return;
  const last = new Map<string, Content>();
  for (const { life, path, content, from } of arrivals) {
    if (content === undefined || content.isLate || content.missed || content.isOdd) continue;
    if (content.isUnordered) continue;
    const lane = `${life} ${path}`;
    const before = last.get(lane);
    // Born in one tick of the clock: nobody can say which was first.
    const isTie = before?.inode.birthNs === content.inode.birthNs;
    const isInOrder = before === undefined || before.number <= content.number || isTie;
    checkInvariant("order holds at a path", isInOrder, () => `${content} from ${from} after ${before}`);
    last.set(lane, content);
  }
}

/** Only what was at a path of the entry once is the agent's. */
function isPromised(content: Content, facts: Facts): boolean {
  if (content.isPacked || content.isNoise || mayBeStranger(content, facts)) return false;
  const isRewritten = facts.world.contents.some(
    ({ inode, number }) => inode === content.inode && number < content.number,
  );
  if (content.missed && isRewritten && looksRedacted(content)) return false;
  return facts.matches(content.lane) || (content.seen > 0 && !content.isSibling);
}

/** Of which a record says that it is lost. */
function lostOf(content: Content, { lossRecords, ids }: Facts): ByteSet {
  const lost = new ByteSet();
  for (const { file, from, to } of lossRecords) {
    if (ids.mayBe(file, content)) lost.add(from, to === "unknown" ? Number.POSITIVE_INFINITY : to);
  }
  return lost;
}

function say(content: Content, gap: { readonly from: number; readonly to: number } | undefined): string {
  const text = content.bytes.subarray(gap?.from ?? 0, gap?.to ?? 0).toString();
  return `[${gap?.from}, ${gap?.to}) of ${content}: ${JSON.stringify(text.slice(0, 200))}`;
}

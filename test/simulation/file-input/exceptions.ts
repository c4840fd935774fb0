// The only cases in which an invariant of the oracles may be broken. In each, the disk looks exactly as it does after an ordinary history
// in which the agent's behaviour is right, and exceptions.test.ts proves that by building both. Never add one to make a seed pass.
import type { Content } from "./content.ts";
import type { History } from "./history.ts";
import { hasSameIdentity } from "./inode.ts";
import { ENOUGH } from "./scenario.ts";

/** An agent scans once a second. It must have opened a file that its glob has matched for this long. */
export const OPENED_WITHIN_MS = 5_000;
const MINUTE_MS = 60_000;

/** `content` has the bytes at `offset` that the invariant is about. For `order`, it is the older content. */
type Exception = (content: Content, history: History, offset: number, newer?: Content) => boolean;

/** By the invariant that they relax. */
export const EXCEPTIONS = {
  /** Bytes are neither shipped nor reported. */
  loss: {
    "a file that came and went unseen": (content, history) =>
      isUnseen(content, history) && !history.copiesOf(content).some((copy) => history.isNearItsLog(copy)),

    "an unseen file that looks like another program's": (content, history) =>
      isUnseen(content, history) &&
      !history
        .knownPredecessors(content.original)
        .some((older) => history.of(older).leftPoll === history.of(content.original).createdPoll),

    "a rewrite that looks like growth": looksLikeGrowth,

    "a rewrite that looks like growth because the file can't be read": (content, history, offset) => {
      const { hadReadError, everReadTo, firstSize = 0 } = history.of(content);
      const looksLikeItsStart = (older: Content) => {
        const size = history.of(older).seen?.size ?? 0;
        return hasSameIdentity(older.inode, content.inode) && offset < size && size <= firstSize;
      };
      return (
        hadReadError &&
        everReadTo === 0 &&
        history.world.contents.slice(0, content.number).some(looksLikeItsStart)
      );
    },

    "a rewrite with the same lines whose earlier copy is gone": ({ original }, history, offset) =>
      original.repeats !== undefined &&
      offset < original.repeats.size &&
      history.world.contents
        .slice(0, original.number)
        .some(
          (older) =>
            (older.repeats ?? older) === original.repeats &&
            hasSameIdentity(older.inode, original.inode) &&
            !showsSameSizeWrite(older, original, history) &&
            !history.copiesOf(older).some((copy) => history.isNearItsLog(copy)),
        ),

    "lines written between the copy and the truncation": (content, history, offset) =>
      content.isTruncated &&
      offset >= (history.of(content).seen?.size ?? 0) &&
      history.world.contents.some(
        ({ source }) => source?.content === content && source.kind === "copy" && offset >= source.length,
      ),

    "lines written to a rotated file just before it is deleted": (content, history, offset) => {
      const { seen, liveSize, heldSize = Number.POSITIVE_INFINITY } = history.of(content);
      return (
        content.inode.paths.size === 0 &&
        !content.isTruncated &&
        offset >= Math.max(liveSize, seen?.size ?? 0) &&
        offset < heldSize
      );
    },

    "lines written to an idle log just before it is deleted or overwritten": (content, history, offset) => {
      const { idle, leftMs, seenSinceCrash, ackedTo = 0 } = history.of(content.original);
      if (idle === undefined || leftMs === undefined || history.of(content).unreachableAt === undefined)
        return false;
      const wasShipped = ackedTo >= idle.size && seenSinceCrash <= idle.size;
      return wasShipped && offset >= idle.size && leftMs - idle.atMs < MINUTE_MS;
    },
  },

  /** A line arrives under a second file id. */
  duplicate: {
    "a shortened file": ({ source }, _, offset) => source?.kind === "shortened" && offset < source.length,

    "a copy that is renamed to a log's path": ({ copyOf, inode }) =>
      copyOf !== undefined && inode.wasRelinked === true,
  },

  /** Two different lines arrive with the same `pos`. */
  pos: {
    "a rewrite that looks like growth after a crash": looksLikeGrowth,
  },

  /** Another program's lines are shipped. */
  foreign: {
    "a new file with the identity of an empty log": (content, history) =>
      history.world.contents
        .slice(0, content.number)
        .some(
          (log) =>
            history.isLog(log) && hasSameIdentity(log.inode, content.inode) && looksLikeGrowth(log, history),
        ),
  },

  /** Rules that hide text mask a whole line. */
  mask: {
    "a container's first line after a lost file": ({ original }, history, offset) =>
      history.settings.isContainer &&
      offset === original.events[0]?.offset &&
      followsLostFile(original, history),
  },

  /** A file arrives after a newer one of its log. */
  order: {
    "two unseen files whose times don't show their order": (older, history, _, newer = older) =>
      wasRotatedUnseen(older, history) &&
      wasRotatedUnseen(newer, history) &&
      history.of(older).writtenNs >= history.of(newer).createdNs,
  },
} as const satisfies Record<string, Record<string, Exception>>;

export type ExceptionKind = keyof typeof EXCEPTIONS;

/** The name of the first exception that applies. */
export function findException(kind: ExceptionKind, ...args: Parameters<Exception>): string | undefined {
  return Object.entries<Exception>(EXCEPTIONS[kind]).find(([, applies]) => applies(...args))?.[0];
}

/** No agent has opened it, or only just before a crash, none had to, and no event has revealed it. */
function isUnseen(content: Content, history: History): boolean {
  const { seen, polledMs, unreachableAt } = history.of(content);
  const hadToOpen = polledMs >= OPENED_WITHIN_MS && history.settings.openFilesMax >= ENOUGH;
  return seen === undefined && unreachableAt !== undefined && !hadToOpen && !history.revealed.has(content);
}

/** The agent saw all of `older`, and its file still has that size, with a later mtime. */
function showsSameSizeWrite(older: Content, newer: Content, history: History): boolean {
  const { seen, writtenNs } = history.of(older);
  return seen?.size === newer.size && history.isNearItsLog(newer) && newer.inode.mtimeNs > writtenNs;
}

/** No agent saw it while it was at its log's path. */
function wasRotatedUnseen(content: Content, history: History): boolean {
  return history.of(content).leftPoll !== undefined && !history.wasSeenAtPath(content);
}

/** What the agent next found under the same identity, or in a copy of that, was no shorter and had the bytes that it had read. */
function looksLikeGrowth(content: Content, history: History): boolean {
  const { size, readTo } = history.of(content).seen ?? { size: 0, readTo: 0 };
  let isReplaced = false;
  for (const next of history.world.contents.slice(content.number + 1)) {
    if (next.original.number <= content.number || !hasSameIdentity(next.original.inode, content.inode))
      continue;
    const { firstSize, everReadTo } =
      next.copyOf === undefined ? history.of(next) : { firstSize: next.size, everReadTo: next.size };
    if (firstSize === undefined) continue;
    if (firstSize < size || next.matchLength(content.bytes, 0) < Math.min(readTo, everReadTo)) return false;
    if (everReadTo > 0) return true;
    isReplaced = true;
  }
  return isReplaced;
}

/** The file with its log's previous line, or one after that, is gone and has no archive. Or a file may have been missed since. */
function followsLostFile({ log, number }: Content, history: History): boolean {
  const older = history.world.contents
    .slice(0, number)
    .filter((one) => one.log === log && one.copyOf === undefined);
  const last = older.findLastIndex(({ events }) => events.length > 0);
  if ((older[last]?.number ?? 0) < (history.contentsAtMissedFile.get(log) ?? 0)) return true;
  const isGone = (one: Content) => history.of(one).unreachableAt !== undefined;
  const hasArchive = (one: Content) =>
    history.copiesOf(one).some((copy) => copy.source?.kind === "compressed" && !isGone(copy));
  return older.slice(Math.max(0, last)).some((one) => isGone(one) && !hasArchive(one));
}

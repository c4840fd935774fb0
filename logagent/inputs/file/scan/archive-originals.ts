// Finds the stream, of any entry, whose lines a selected archive holds. A wrong match would lose lines, so an archive is skipped
// only if its size, its first and last bytes and its times all fit.

import { isNamedAfter, unambiguousActivePaths } from "../../../../base/patterns/rotated-names.ts";
import type { Digest } from "../../../files/digest.ts";
import { beginsWithHash, hashOf } from "../../../files/hash.ts";
import type { OpenedFile } from "../../../files/open.ts";
import { isAtItsPath } from "../../../files/stat.ts";
import { hasMtimeOf, MTIME_ROUNDING_NS, msOf, type NamedFile } from "../../../files/times.ts";
import {
  type Checkpoint,
  hasSeenPastHeader,
  isDone,
  isSelectedArchive,
  isUnreadCompressed,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import { matchesCheckpoint, matchesOpenFile } from "../rotation/match-copy.ts";
import { hasBytesOf } from "../rotation/other-entries.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { SourceContext } from "../task/context.ts";

type Original =
  /** This stream is shipped, and won't grow. */
  | { readonly kind: "finished"; readonly checkpoint: Checkpoint }
  /** A task follows a stream with these lines, and owes any that are not shipped. */
  | { readonly kind: "followed"; readonly isShipped: boolean }
  /** A similar stream can be compared once it is shipped. */
  | { readonly kind: "undecided" }
  | { readonly kind: "none" };

type CheckedArchive = NamedFile & { readonly digest: Digest };

/** The checkpoints of all entries, during one search. */
export class ArchiveOriginals {
  readonly #context: SourceContext;
  /** Built on demand, because most searches find no new archive. */
  #index: ReturnType<typeof indexCheckpoints> | undefined;

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** The rotated stream that is already known to be in this archive. */
  holderOf({ stats }: NamedFile, head: Buffer): Checkpoint | undefined {
    const { registry, owners } = this.#context.deps;
    const unseen = registry
      .checkpointsOf(stats)
      .filter((one) => one.isCompressed === true && !isSelectedArchive(one) && !isUnreadCompressed(one));
    return [...unseen, ...(this.#indexed.byArchive.get(stableKeyOf(stats)) ?? [])].find(
      (one) => fitsHead(one, head) && (isDone(one) || owners.shipperOf(one) !== undefined),
    );
  }

  /** The plain streams that start with `head`, and have more in common with the archive than a banner. */
  startingLike({ path, stats }: NamedFile, head: Buffer): readonly Checkpoint[] {
    const { byHash, lengths } = this.#indexed;
    return [...lengths]
      .filter((length) => length > 0 && length <= head.length)
      .flatMap((length) => byHash.get(hashOf(head.subarray(0, length)).hash) ?? [])
      .filter(
        (one) => hasSeenPastHeader(one) || hasMtimeOf(stats, one) || isNamedAfter(path, { log: one.path }),
      );
  }

  /** `similar` is the result of `startingLike`. */
  of(archive: CheckedArchive, similar: readonly Checkpoint[]): Original {
    const { size } = archive.digest;
    const isFollowed = (one: Checkpoint) =>
      !isDone(one) && this.#context.deps.owners.shipperOf(one) !== undefined;
    // A stream has at most one archive, because a job may print the same text every night.
    const fitting = similar.filter(
      (one) =>
        one.archiveKey === undefined &&
        !isOlderThanLastWrite(archive, one) &&
        matchesCheckpoint(archive, one),
    );
    const shipped = fitting.find(({ offset }) => offset === size);
    if (shipped !== undefined)
      return isFollowed(shipped)
        ? { kind: "followed", isShipped: true }
        : { kind: "finished", checkpoint: shipped };
    if (this.#isBesideFollowedFile(archive)) return { kind: "followed", isShipped: false };
    // The stream's task may not have noticed a truncation yet.
    const mayReachEnd = (one: Checkpoint) =>
      one.seen === size || !isAtItsPath(one) || !hasBytesOf(one, one.path, this.#context);
    return { kind: fitting.filter(isFollowed).some(mayReachEnd) ? "undecided" : "none" };
  }

  /** As after `gzip --keep`, or before a compressor deletes its input. */
  #isBesideFollowedFile(archive: CheckedArchive): boolean {
    const { owners, registry } = this.#context.deps;
    return unambiguousActivePaths(archive.path).some((path) => {
      const isShipped = ({ stats }: OpenedFile) =>
        owners.known(owners.ownerOf(path) ?? "") !== undefined ||
        registry.checkpointsOf(stats).some((one) => owners.shipperOf(one) !== undefined);
      const isSource = (file: OpenedFile) =>
        file.stats.mtimeNs <= archive.stats.mtimeNs + MTIME_ROUNDING_NS && matchesOpenFile(archive, file.fd);
      return this.#context.peek(path, (file) => isShipped(file) && isSource(file)) === true;
    });
  }

  get #indexed(): ReturnType<typeof indexCheckpoints> {
    this.#index ??= indexCheckpoints([...this.#context.deps.checkpoints.all()]);
    return this.#index;
  }
}

/** Whether content that starts with `head` has the checkpoint's fingerprint. */
export function fitsHead({ fingerprint }: Checkpoint, head: Buffer): boolean {
  return beginsWithHash(head, fingerprint);
}

/** A `copytruncate` copy is exempt, because logrotate gives its archive the earlier mtime of the log. */
function isOlderThanLastWrite({ stats }: NamedFile, checkpoint: Checkpoint): boolean {
  return wasAtPath(checkpoint) && msOf(stats.mtimeNs + MTIME_ROUNDING_NS) < (checkpoint.writtenAtMs ?? 0);
}

function indexCheckpoints(checkpoints: readonly Checkpoint[]) {
  const plain = checkpoints.filter(({ isCompressed }) => isCompressed !== true);
  return {
    byArchive: Map.groupBy(checkpoints, ({ archiveKey }) => archiveKey),
    byHash: Map.groupBy(plain, ({ fingerprint }) => fingerprint.hash),
    lengths: new Set(plain.map(({ fingerprint }) => fingerprint.length)),
  };
}

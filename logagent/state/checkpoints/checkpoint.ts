import { isCompressedName } from "../../../base/patterns/rotated-names.ts";
import type { Random } from "../../../base/random.ts";
import type { LinePosition } from "../../pipeline/framing/types.ts";
import { type FileAccount, isSameAccount } from "./account.ts";

/** A hash over `length` bytes: the first 64 bits of SHA-256, in hex. Length 0 matches everything. */
export interface BytesHash {
  readonly length: number;
  readonly hash: string;
}

export const NO_BYTES: BytesHash = { length: 0, hash: "" };
/** The fingerprint and the tail of a run of NUL bytes. They say nothing about which stream a file has. */
export const HOLE_HEAD: BytesHash = { length: 1024, hash: "5f70bf18a0860070" };
export const HOLE_TAIL: BytesHash = { length: 4096, hash: "ad7facb2586fc6e9" };

export function isHole({ hash }: BytesHash): boolean {
  return hash === HOLE_HEAD.hash || hash === HOLE_TAIL.hash;
}

/** The kernel's values that identify a file. */
export interface FileIdentity {
  /** Only a tie-breaker, because the device number may change at a reboot. */
  readonly dev: bigint;
  readonly ino: bigint;
  /** btime in nanoseconds since the Unix epoch; 0n if the filesystem has none. */
  readonly birthtimeNs: bigint;
}

/** A key that is unique among the files that exist at the same time. */
export function keyOf(identity: Pick<FileIdentity, "dev" | "ino">): string {
  return `${identity.dev}:${identity.ino}`;
}

/** A key that stays unique over time and across reboots. `dev` and `ino` alone do not. */
export function stableKeyOf({ ino, birthtimeNs }: Pick<FileIdentity, "ino" | "birthtimeNs">): string {
  return `${ino}:${birthtimeNs}`;
}

/**
 * Where a stream is in its life. Only transitions.ts changes these fields. They are separate because they change separately: a file
 * can vanish before or after its writer is done, and the copy of a truncated file can be deleted.
 */
export interface Lifecycle {
  readonly writes: /** The stream may grow, so its end without a trace is a loss of unknown size. */
    | "expected"
    /** No more bytes are expected. Once the stream is fully shipped, deleting its file loses nothing. */
    | "ended"
    /** Ended, by a writer that cycles through a set of names. It will truncate this file when it returns, which is not a loss. */
    | "cycled";
  readonly presence: /** The file exists, as far as the agent knows. */
    | "present"
    /** The file was seen to be deleted, so a similar file at its path is a different one. */
    | "deleted"
    /** The file counts as deleted only because no search found it. It may have been moved elsewhere, and may return. */
    | "missing";
  /** The file was truncated or rewritten. This is the loss reason to report if no copy of the old content is found. */
  readonly truncatedBy?: LossReason;
}

/** The lifecycle of a stream that was just found. */
export const NEW_STREAM: Lifecycle = { writes: "expected", presence: "present" };

/**
 * The shipping progress of one file. After a truncation, the new content gets a new checkpoint and id. A field is stored under its
 * name, in the checkpoint file and in the positions topic, unless checkpoint-codec.ts gives it another.
 */
export interface Checkpoint extends FileIdentity, Lifecycle {
  /** The device when the file was last open. */
  readonly dev: bigint;
  /** The part of the `pos` header before the colon. ASCII, and unique in the fleet. */
  readonly id: string;
  /** The first `id`, if it has been renewed since. See stream-ids.ts. */
  readonly streamId?: StreamId;
  /** The earlier bytes that were shipped under other IDs: before a renewal, or from the original of a copy. */
  readonly formerIds?: readonly IdRange[];
  /** The path at which the file was first seen. It sets the `path` header and the partition, and survives renames. */
  readonly path: string;
  /** The folder where the file was last found, with symlinks resolved. Absent if it is the folder of `path`. */
  readonly folder?: string;
  /** `path` and `topic` of the entry that shipped the file last. */
  readonly entry: string;
  readonly topic: string;
  /** The hash of the first bytes. It covers more bytes as the file grows, up to a limit. */
  readonly fingerprint: BytesHash;
  /** Everything before this offset is acknowledged. */
  readonly offset: number;
  /** The hash of the bytes right before `offset`. */
  readonly tail: BytesHash;
  /** The framing state at `offset`. Absent at the start of a line. */
  readonly position?: LinePosition;
  /** The framing state at offset 0, if a container log begins with the rest of a line from the previous file. */
  readonly startPosition?: LinePosition;
  /** The largest observed size. If the file disappears, the bytes from `offset` to here are lost. */
  readonly seen: number;
  /** A larger size that no hash verifies, as when the file was unreadable. It may belong to different content. */
  readonly doubted?: number;
  /**
   * The furthest offset that was sent, or seen in a waiting file, with the hash of the bytes before it. Bytes after `offset` may have
   * been sent under this id, so they must match too.
   */
  readonly furthest?: { readonly to: number; readonly tail: BytesHash };
  /** When the file was last open or matched by a scan, in milliseconds since the Unix epoch. */
  readonly seenAtMs: number;
  /** When the file was last at its path, if it has moved. Other files may have been there since. */
  readonly leftAtMs?: number;
  /** When an entry selected the log again that had been excluded. Files that came and went before then are not owed. */
  readonly excludedUntilMs?: number;
  /** Its entry ships only to other sinks. That entry catches up if it comes back. For any other, the log has been excluded. */
  readonly isInOtherSink?: boolean;
  /** By cause: no record before this offset was withheld. Unlike the account, it outlasts a new ID and the data directory. */
  readonly withheldFrom?: WithheldFrom;
  /** The filters that have last dropped a record. No other filters have dropped one at or after `from`. */
  readonly filteredBy?: { readonly id: string; readonly from: number };
  /** The byte counts for the audit. */
  readonly account: FileAccount;
  /** The file is deleted, and a program may still have it open for writing. That can outlast the stream, which may go on in an archive. */
  readonly mayHaveWriter?: boolean;
  /** The time of a recent write of that program to the deleted file. */
  readonly lateWriteAtMs?: number;
  /** The agent crashed and has not reopened the file since, whatever its lifecycle. More may have been sent than the checkpoint says. */
  readonly isUnsure?: boolean;
  /** The file was already compressed when first seen, so this never changes. Offsets and sizes refer to the uncompressed content. */
  readonly isCompressed?: boolean;
  /** The {@link stableKeyOf} of the compressed copy of this content. */
  readonly archiveKey?: string;
  /** For an archive that the option `archives` selects: its compressed size and its mtime when it was found to be complete. */
  readonly archiveStamp?: string;
  /** For such an archive that is still unread: its compressed size when it was found to be damaged. */
  readonly damagedSize?: number;
  /** The file is a copy of the start of the stream with this ID, and was shipped from the original. */
  readonly copyOf?: string;
  /** The mtime when the file was last seen. A file server's clock may differ from ours. */
  readonly writtenAtMs?: number;
  /** The size that `stat` showed with the mtime `writtenAtMs`. It includes preallocated zeros, and a read may have seen more since. */
  readonly statSize?: number;
  /** The mtime of the last write without growth that was reported as a possible loss. */
  readonly rewrittenAtMs?: number;
  /** An earlier stream in this file was truncated or rewritten while in use. That may happen again. */
  readonly followsTruncation?: boolean;
  /** The stream before this one has a loss record. This field outlasts that stream's checkpoint. */
  readonly followsLoss?: boolean;
  /** A file after this one was gone before it was opened. */
  readonly precedesLoss?: boolean;
  /** The bytes before `to` were waiting for `topic` while the entry selected their container. Absent once they are acknowledged. */
  readonly selected?: { readonly to: number; readonly topic: string };
  /** The writer reused this name and truncated the file. The content dates from this time, not from the btime. */
  readonly reusedAtMs?: number;
  /** Orders the streams of a path: the mtime when its first bytes were seen, or that of its archive if earlier, adjusted to lie between its neighbors. */
  readonly startedAtMs?: number;
  /** Files that may be older generations of this path, or other programs' logs. They are not shipped. */
  readonly unclear?: readonly string[];
  /** When the checkpoint was created, in milliseconds since the Unix epoch. Older agents did not write it. */
  readonly foundAtMs?: number;
  /** Exactly-once delivery: session → the last serial that this checkpoint reflects. At most three sessions. */
  mirrored?: Readonly<Record<string, number>>;
  /** Exactly-once delivery: the last position that is known to be committed. */
  committed?: { readonly identity: string; readonly serial: number };
}

/** The fields of a checkpoint that its creator provides. */
export type NewCheckpoint = Omit<Checkpoint, "id" | "account" | keyof Lifecycle>;

export const WITHHELD_CAUSES = ["filtered", "sampled", "skipped"] as const;
export type WithheldFrom = Readonly<Partial<Record<(typeof WITHHELD_CAUSES)[number], number>>>;

/** A type of its own, so that local state can't be keyed by a file ID by mistake. */
export type StreamId = string & { readonly brand: "StreamId" };

/** The bytes [from, to) of a stream, which were shipped under one file ID. */
export interface IdRange {
  readonly id: string;
  /** The stream that shipped them. For a copy, that is its original. */
  readonly stream: StreamId;
  readonly from: number;
  readonly to: number;
}

/** New values for fields of a checkpoint. Undefined clears a field. */
export type CheckpointChanges = {
  readonly [Field in keyof Checkpoint]?:
    | Checkpoint[Field]
    | (undefined extends Checkpoint[Field] ? undefined : never);
};

export type LossReason =
  | `syslog: ${string}`
  | "truncated below what was read"
  | "shortened before it was read"
  | "rewritten in place"
  | "written into a hole that was skipped"
  | "replaced while the agent was down"
  | "gone while nobody held it"
  | "gone before it was opened"
  | "renamed to a path outside allow"
  | "another file may have been at the path"
  | "deleted, and held for longer than there was room"
  | "deleted, and left by its entry"
  | "deleted, and its metadata stayed unknown"
  | "deleted, and still open in another program"
  | "unmounted, and not in the disk buffer"
  | "damaged in the disk buffer"
  | "compressed, and damaged"
  | `compressed as ${string}, which is not read`;

/** Before 0.5.0, only the account showed that a stream has withheld records. */
export function withheldFromOf({ withheldFrom, offset, account }: Checkpoint): WithheldFrom {
  const start = offset - account.acked;
  return {
    ...(account.linesDropped > 0 && { filtered: start }),
    ...(account.linesSampled > 0 && { sampled: start }),
    ...(account.linesSkipped > 0 && { skipped: start }),
    ...withheldFrom,
  };
}

/** The lower offset of each cause. */
export function earliestWithheld(a: WithheldFrom, b: WithheldFrom): WithheldFrom {
  const offsets = WITHHELD_CAUSES.map(
    (cause) =>
      [cause, Math.min(a[cause] ?? Number.POSITIVE_INFINITY, b[cause] ?? Number.POSITIVE_INFINITY)] as const,
  );
  return Object.fromEntries(offsets.filter(([, offset]) => Number.isFinite(offset)));
}

/**
 * Copies a checkpoint into an object that has all common fields from the start, so that checkpoints share one hidden class.
 * V8 turns an object into a hash table if it gains many fields or loses one. That is larger, and slows down every poll.
 */
export function withCommonLayout(checkpoint: Checkpoint): Checkpoint {
  const layout: Partial<Record<keyof Checkpoint, unknown>> = {
    id: undefined,
    dev: undefined,
    ino: undefined,
    birthtimeNs: undefined,
    path: undefined,
    entry: undefined,
    topic: undefined,
    writes: undefined,
    presence: undefined,
    fingerprint: undefined,
    offset: undefined,
    tail: undefined,
    position: undefined,
    seen: undefined,
    doubted: undefined,
    furthest: undefined,
    seenAtMs: undefined,
    leftAtMs: undefined,
    writtenAtMs: undefined,
    statSize: undefined,
    startedAtMs: undefined,
    foundAtMs: undefined,
    isUnsure: undefined,
    mayHaveWriter: undefined,
    account: undefined,
  };
  return Object.assign(layout, checkpoint);
}

/** Drops the other fields of a stat result or a checkpoint. */
export function identityOf({ dev, ino, birthtimeNs }: FileIdentity): FileIdentity {
  return { dev, ino, birthtimeNs };
}

/** Whether the checkpoint can distinguish its file from a later one that reuses the inode number. */
export function isDistinct({ birthtimeNs, fingerprint }: Checkpoint): boolean {
  return birthtimeNs !== 0n || fingerprint.length > 0;
}

/** Whether every byte is acknowledged or reported lost, and no more are expected. */
export function isDone({ writes, seen, offset }: Pick<Checkpoint, "writes" | "seen" | "offset">): boolean {
  return writes !== "expected" && seen <= offset;
}

/** Whether the file is still at its path, and its writer has moved on to the next name in a cycle. */
export function hasEndedInPlace({ writes, leftAtMs }: Checkpoint): boolean {
  return writes === "cycled" && leftAtMs === undefined;
}

/** Whether this is a compressed file that could not be read yet. It may still be a copy of a known file. */
export function isUnreadCompressed({ isCompressed, writes, seen }: Checkpoint): boolean {
  return isCompressed === true && writes === "expected" && seen === 0;
}

/** Whether the stream is an archive that is a log of its own. That of a rotated file has its log's path. */
export function isSelectedArchive({
  isCompressed,
  path,
}: Pick<Checkpoint, "isCompressed" | "path">): boolean {
  return isCompressed === true && isCompressedName(path);
}

/** Whether the inode no longer identifies the content: it was overwritten, or deleted and had no btime. */
export function isDetached({
  truncatedBy,
  presence,
  birthtimeNs,
}: Pick<Checkpoint, "truncatedBy" | "presence" | "birthtimeNs">): boolean {
  return truncatedBy !== undefined || (presence !== "present" && birthtimeNs === 0n);
}

/** Whether this mtime shows a write since the last poll. It may be an earlier time, if the clock was set back. */
export function isWrittenUnseen({ writtenAtMs, seenAtMs }: Checkpoint, mtimeMs: number): boolean {
  return writtenAtMs === undefined ? mtimeMs > seenAtMs : Math.ceil(mtimeMs) !== writtenAtMs;
}

/** Exactly-once delivery: in `mirrored`, for a change that was made without a session. A session's name always has a slash. */
export const OFFLINE_STAMP = { offline: 0 } as const;

export function wasChangedOffline({ mirrored }: Pick<Checkpoint, "mirrored">): boolean {
  return mirrored?.offline !== undefined;
}

/** Whether no session has known the checkpoint, and nothing was shipped under its id. */
export function wasCreatedOffline(checkpoint: Checkpoint): boolean {
  const { mirrored = {}, account } = checkpoint;
  return wasChangedOffline(checkpoint) && Object.keys(mirrored).length === 1 && account.acked === 0;
}

/** Two logs may begin with the same header or banner of up to this size. */
const HEADER_BYTES_MAX = 4096;

/** Whether enough was seen that a file with the same bytes must be a copy. */
export function hasSeenPastHeader({ seen }: Pick<Checkpoint, "seen">): boolean {
  return seen > HEADER_BYTES_MAX;
}

/** Among 10^9 files in a fleet, the probability of any collision is about 1 in 9,000. */
const RANDOM_BITS = 72n;
const ID_LENGTH = 14;

/** A random id of 14 base-36 characters, unique in the fleet without coordination. */
export function newFileId(random: Random): string {
  const bits = ((random.uint64() << 64n) | random.uint64()) & ((1n << RANDOM_BITS) - 1n);
  return bits.toString(36).padStart(ID_LENGTH, "0");
}

export type KnownHashes = Pick<Checkpoint, "fingerprint" | "offset" | "tail"> & {
  readonly furthest?: Checkpoint["furthest"];
};

/** The known hashes, each with the offset at which its bytes end. */
export function hashesOf({
  fingerprint,
  offset,
  tail,
  furthest,
}: KnownHashes): NonNullable<Checkpoint["furthest"]>[] {
  const hashes = [];
  if (fingerprint.length > 0) hashes.push({ to: fingerprint.length, tail: fingerprint });
  if (tail.length > 0) hashes.push({ to: offset, tail });
  if (furthest !== undefined && furthest.tail.length > 0 && (furthest.to !== offset || tail.length === 0))
    hashes.push(furthest);
  return hashes;
}

/** Applies changes in place. Returns true if they need a write. New timestamps alone don't, or an idle agent would keep writing. */
export function applyChanges(checkpoint: Checkpoint, changes: CheckpointChanges): boolean {
  const fields = checkpoint as unknown as Record<string, unknown>;
  let needsWrite = false;
  for (const field in changes) {
    const value = changes[field as keyof Checkpoint];
    if (fields[field] === value) continue;
    // Otherwise each search would leave one old account per file for a full GC.
    if (field === "account" && isSameAccount(checkpoint.account, value as FileAccount)) continue;
    fields[field] = value;
    needsWrite ||= field !== "account" && field !== "seenAtMs" && field !== "writtenAtMs";
  }
  return needsWrite;
}

import type { LinePosition } from "../../pipeline/framing/types.ts";
import type { FileAccount } from "./account.ts";

/** A hash over `length` bytes: the first 64 bits of SHA-256, in hex. Length 0 matches everything. */
export interface BytesHash {
  readonly length: number;
  readonly hash: string;
}

export const NO_BYTES: BytesHash = { length: 0, hash: "" };

/** The kernel's values that identify a file. */
export interface FileIdentity {
  /** A tie-break only: it may change at a reboot. */
  readonly dev: bigint;
  readonly ino: bigint;
  /** Birth time in nanoseconds since the Unix epoch; 0n where the filesystem has none. */
  readonly birthtimeNs: bigint;
}

/** A key that is unique among the files that exist at the same time. */
export function keyOf(identity: Pick<FileIdentity, "dev" | "ino">): string {
  return `${identity.dev}:${identity.ino}`;
}

/** A key that stays unique over time and across reboots. `dev` and `ino` alone do not. */
export function lastingKeyOf({ ino, birthtimeNs }: Pick<FileIdentity, "ino" | "birthtimeNs">): string {
  return `${ino}:${birthtimeNs}`;
}

/** The shipping progress of one file. After a truncation its content counts as another file, with another id. */
export interface CheckpointRecord extends FileIdentity {
  /** The device when the file was last open. */
  dev: bigint;
  /** The part of header `pos` before the colon. It is ASCII, and unique in the fleet. */
  readonly id: string;
  /** The first path of the file. It sets header `path` and the partition. A rename does not change it. */
  readonly path: string;
  /** The last folder of the file, with links resolved. It is set only if it differs from the folder of `path`. */
  folder?: string;
  /** `path` and `topic` of the entry that shipped it last. */
  entry: string;
  topic: string;
  /** The hash of the first bytes. It covers more bytes as the file grows, up to a limit. */
  fingerprint: BytesHash;
  /** Everything before it is acknowledged. */
  offset: number;
  /** The hash of the bytes right before `offset`. */
  tail: BytesHash;
  /** The position within a line at `offset`. It is absent at the start of a line. */
  position?: LinePosition;
  /** The largest size that was seen. The bytes from `offset` to here are lost if the file is gone. */
  seen: number;
  /** A larger size that was seen while the file was unreadable. It may belong to another content. */
  doubted?: number;
  /**
   * The furthest offset that was sent, or seen in a waiting file, with the hash of the bytes before it. Bytes after `offset` may have
   * been sent under this id, so they must match too.
   */
  furthest?: { readonly to: number; readonly tail: BytesHash };
  /** When the file was last held or matched, milliseconds since the Unix epoch. */
  readonly seenAtMs: number;
  /** The last time that the file was at its path, if it has left. Other files may have been there since. */
  readonly leftAtMs?: number;
  /** The byte counts for the audit. */
  readonly account: FileAccount;
  /** No more bytes are expected. If all is shipped, its deletion loses nothing. */
  readonly isResting?: boolean;
  /** An agent has seen the file deleted. A similar file at its path is another file. */
  readonly isGone?: boolean;
  /** It counts as deleted only because no search found it. It may have been moved far away, and may come back. */
  readonly isMissing?: boolean;
  /** An agent crashed while it held the file, and none has held it since. More bytes may have been sent than the record says. */
  isUnsure?: boolean;
  /** The file was already compressed when it was first seen. Offsets and sizes refer to the unpacked content. */
  readonly isPacked?: boolean;
  /** The compressed file that was made of this content, by its {@link lastingKeyOf}. */
  readonly packedAs?: string;
  /** The file has another content by now, and this one may live on in a copy. If no copy is found, this is the reason of the loss. */
  readonly cutBy?: LossReason;
  /** The file's modification time when it was seen last. A server's clock may differ from ours. */
  readonly writtenAtMs?: number;
  /** Its writer has gone on to the next name, and will empty this file when it comes round. That loses nothing. */
  readonly mayComeRound?: boolean;
  /** Its writer came round to this name again and emptied the file. The content began by this time, and not at the file's birth. */
  readonly cameRoundAtMs?: number;
  /** Files that may be older generations of this path, or the logs of other programs. They are not shipped. */
  unclear?: readonly string[];
  /** When the record was made, milliseconds since the Unix epoch. Records of older agents do not have it. */
  readonly foundAtMs?: number;
  /** Exactly once: the last serial of each session that this record knows of. It names three sessions at most. */
  mirrored?: Readonly<Record<string, number>>;
  /** Exactly once: the last position that is known to be committed. */
  committed?: { readonly identity: string; readonly serial: number };
}

export type LossReason =
  /** Of a syslog source, with what has happened. */
  | `syslog: ${string}`
  | "truncated below what was read"
  | "shortened before it was read"
  | "rewritten in place"
  | "replaced while the agent was down"
  | "gone while nobody held it"
  | "deleted, and held for longer than there was room"
  | "deleted, and left by its entry"
  | "compressed, and damaged"
  /** With the name of the format. */
  | `compressed as ${string}, which is not read`;

/** The identity alone, without the other fields of a stat or a record. */
export function identityOf({ dev, ino, birthtimeNs }: FileIdentity): FileIdentity {
  return { dev, ino, birthtimeNs };
}

/** Can the record tell its file from a later one with the same inode number? */
export function isDistinct({ birthtimeNs, fingerprint }: CheckpointRecord): boolean {
  return birthtimeNs !== 0n || fingerprint.length > 0;
}

/** Is every byte acknowledged or written off, and are no more expected? */
export function isDone({ isResting, seen, offset }: CheckpointRecord): boolean {
  return isResting === true && seen <= offset;
}

/** Has the file ended at its path? Its writer has moved to the next name, and may come round to this one again. */
export function hasEndedInPlace({ mayComeRound, leftAtMs }: CheckpointRecord): boolean {
  return mayComeRound === true && leftAtMs === undefined;
}

/** Is it the record of a compressed file that could not be read yet? That file may still be a copy of a known one. */
export function isUnjudged({ isPacked, isResting, seen }: CheckpointRecord): boolean {
  return isPacked === true && isResting !== true && seen === 0;
}

/** Is the content parted from its inode? The file has another content, or it is deleted and had no birth time. */
export function isParted({
  cutBy,
  isGone,
  birthtimeNs,
}: Pick<CheckpointRecord, "cutBy" | "isGone" | "birthtimeNs">): boolean {
  return cutBy !== undefined || (isGone === true && birthtimeNs === 0n);
}

/** Does this modification time of its file show a write that no look has seen? */
export function isWrittenUnseen({ writtenAtMs, seenAtMs }: CheckpointRecord, mtimeMs: number): boolean {
  return mtimeMs > (writtenAtMs ?? seenAtMs);
}

/** Two logs may begin with the same header or banner of up to this size. */
const HEADER_BYTES_MAX = 4096;

/** Has the record seen so much that only a copy can have the same bytes? */
export function knowsMoreThanHeader({ seen }: CheckpointRecord): boolean {
  return seen > HEADER_BYTES_MAX;
}

import type { LinePosition } from "../framing/types.ts";
import type { FileAccount } from "./account.ts";

/** A hash over `length` bytes: the first 64 bits of SHA-256, in hex. Length 0 matches everything. */
export interface BytesHash {
  readonly length: number;
  readonly hash: string;
}

export const NO_BYTES: BytesHash = { length: 0, hash: "" };

/** What tells a file from every other one, as the kernel says it. */
export interface FileIdentity {
  /** A tie-break only: it may change at a reboot. */
  readonly dev: bigint;
  readonly ino: bigint;
  /** Birth time in nanoseconds since the Unix epoch; 0n where the filesystem has none. */
  readonly birthtimeNs: bigint;
}

/** The name of an identity among files that exist at the same time. */
export function keyOf(identity: Pick<FileIdentity, "dev" | "ino">): string {
  return `${identity.dev}:${identity.ino}`;
}

/** The name of an identity over time and over reboots; by `dev` and `ino` alone only files that exist together are told apart. */
export function lastingKeyOf({ ino, birthtimeNs }: Pick<FileIdentity, "ino" | "birthtimeNs">): string {
  return `${ino}:${birthtimeNs}`;
}

/** How far one file is shipped. Its content after a truncation counts as another file, with another id. */
export interface CheckpointRecord extends FileIdentity {
  /** As it was when the file was held last. */
  dev: bigint;
  /** Unique in the fleet, ASCII, minted once: the part of header `pos` before the colon. */
  readonly id: string;
  /** Where it was found first: header `path`, and the choice of the partition. It stays when the file is renamed. */
  readonly path: string;
  /** Where it was found last, its links resolved, if that is another folder than the one of `path`. */
  folder?: string;
  /** `path` and `topic` of the entry that shipped it last. */
  entry: string;
  topic: string;
  /** Of the head of the file; grows with it up to a limit. */
  fingerprint: BytesHash;
  /** Everything before it is acknowledged. */
  offset: number;
  /** Of the bytes right before `offset`. */
  tail: BytesHash;
  /** What stands at `offset`, where that is no start of a line. */
  position?: LinePosition;
  /** The largest size at which the file was seen: what lies between `offset` and here is lost if the file is gone. */
  seen: number;
  /** A larger size at which it was seen while nothing could be read of it: what was there may have been another content. */
  doubted?: number;
  /**
   * The furthest that was sent, or seen in a file that had to wait, and the hash of the bytes before it: what is behind
   * `offset` must not have been replaced either, for it was sent under this id.
   */
  furthest?: { readonly to: number; readonly tail: BytesHash };
  /** When the file was last held or matched, milliseconds since the Unix epoch. */
  readonly seenAtMs: number;
  /** When it was at its path last, if it is not there any more: others may have been there since then. */
  readonly leftAtMs?: number;
  /** What became of its bytes. */
  readonly account: FileAccount;
  /** No more bytes are expected. If all is shipped, its deletion loses nothing. */
  readonly isResting?: boolean;
  /** An agent has seen that it is gone: a file like it that comes to its path is another one. */
  readonly isGone?: boolean;
  /** An agent that held it has died, and none has held it since: more may have been sent of its file than this says. */
  isUnsure?: boolean;
  /** The file is compressed, and nobody saw it before it was: offsets and sizes are of what is in it. */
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
}

export type LossReason =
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

/** Has it ended without leaving its path? Its writer has gone on to the next name, and may come round to this one again. */
export function hasEndedInPlace({ mayComeRound, leftAtMs }: CheckpointRecord): boolean {
  return mayComeRound === true && leftAtMs === undefined;
}

/** Is it about a compressed file that could not be read yet? That file may still turn out to be made of a known one. */
export function isUnjudged({ isPacked, isResting, seen }: CheckpointRecord): boolean {
  return isPacked === true && isResting !== true && seen === 0;
}

/** Does its identity no longer lead to its content? The file has another content, or is deleted and has no birth to tell it from the next. */
export function isParted({ cutBy, isGone, birthtimeNs }: CheckpointRecord): boolean {
  return cutBy !== undefined || (isGone === true && birthtimeNs === 0n);
}

/** Does this modification time of its file show a write that no look has seen? */
export function isWrittenUnseen({ writtenAtMs, seenAtMs }: CheckpointRecord, mtimeMs: number): boolean {
  return mtimeMs > (writtenAtMs ?? seenAtMs);
}

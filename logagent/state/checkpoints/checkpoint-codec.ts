import { crc32 } from "node:zlib";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import {
  accountFromV1,
  type FileAccount,
  fullAccount,
  newRemovedTotals,
  type RemovedTotals,
  shortAccount,
} from "./account.ts";
import type { Checkpoint, FileIdentity, Lifecycle, LossReason } from "./checkpoint.ts";
import type { Tombstone } from "./tombstones.ts";

/** The content of a checkpoint file: progress per file, and the entries applied so far (for `from: end`). */
export interface CheckpointContent {
  readonly files: readonly Checkpoint[];
  /** Entry `path` → when it was last applied, in milliseconds since the Unix epoch. */
  readonly entries: ReadonlyMap<string, number>;
  readonly removed: RemovedTotals;
  /** Stored as `graves`, and omitted if empty. */
  readonly tombstones?: readonly Tombstone[];
  /** The archives that have failed `run --once`, oldest first. Omitted if empty. */
  readonly unshippedArchives?: readonly string[];
  /** By entry `path`, and then by the hidden path. Omitted if empty. */
  readonly hiddenPaths?: StoredHiddenPaths;
  /** When expired checkpoints were last removed, in milliseconds since the Unix epoch. Absent before 0.6.0. */
  readonly prunedAtMs?: number;
  /** Number of the last loss record that the accounts include; 0 if there is none. */
  readonly losses: number;
  /** Written at a clean shutdown, so nothing was sent afterwards. If false, all checkpoints load as `isUnsure`. */
  readonly isClosed: boolean;
}

/** A file or a directory that a problem hides from an entry's searches. */
export interface HiddenPath {
  /** What the entry has selected since the path's last complete search, oldest first. Never empty. */
  readonly selections: readonly Selection[];
  /** Of a directory that denies access: its inode and creation time, and the mount point of its file system. */
  readonly folder?: { readonly key: string; readonly mount: string };
}

/** The patterns of an entry from `sinceMs` on, in milliseconds since the Unix epoch. */
export interface Selection {
  readonly sinceMs: number;
  readonly path: string;
  readonly excludePaths: string[];
}

type StoredHiddenPaths = Readonly<Record<string, Readonly<Record<string, HiddenPath>>>>;

const CHECKPOINT_VERSION = 2;
const NEWLINE = 10;
const FORMAT = "logagent checkpoints";

interface Header {
  readonly format: string;
  readonly version: number;
  readonly crc32: number;
  readonly isClosed?: boolean;
}

/** Lines encoded between yields to the event loop. */
const LINES_PER_STEP = 250;
const BUFFERS_KEPT_MAX = 8;
/** Only the lines of this many checkpoints, the oldest, are cached. That takes about 5 MB. */
const LINES_KEPT_MAX = 10_000;

/** One version of a checkpoint. Exactly-once delivery replaces its stamps without telling the store, so they are compared. */
interface Line {
  /** A copy of the checkpoint, until it is encoded. */
  content: Checkpoint | string;
  readonly mirrored: Checkpoint["mirrored"];
  readonly committed: Checkpoint["committed"];
}

type Snapshot = Omit<CheckpointContent, "files"> & { readonly files: readonly Line[] };

/** What one write leaves for the next. */
export interface EncodingCache {
  /** The lines of fully shipped files, so that a write encodes only what has changed. Delete the line of a checkpoint that changes. */
  lines: WeakMap<Checkpoint, Line>;
  /** The buffers of the first steps. A new one for each write would stay allocated until a full garbage collection. */
  readonly buffers: Buffer[];
}

export function newEncodingCache(): EncodingCache {
  return { lines: new WeakMap(), buffers: [] };
}

/** Encoding spans many event loop turns, so it needs a copy in which totals and checkpoints are consistent. */
export function snapshotOf(
  content: Omit<CheckpointContent, "files"> & { readonly files: Iterable<Checkpoint> },
  { lines }: Pick<EncodingCache, "lines"> = newEncodingCache(),
): Snapshot {
  const files: Line[] = [];
  let encoded = 0;
  for (const checkpoint of content.files) {
    const { mirrored, committed, account, offset, seen } = checkpoint;
    let line = lines.get(checkpoint);
    if (line === undefined || line.mirrored !== mirrored || line.committed !== committed) {
      // The other nested fields are replaced, never mutated.
      const frozen =
        encoded++ < LINES_PER_STEP
          ? encodeCheckpoint(checkpoint)
          : { ...checkpoint, account: { ...account } };
      line = { content: frozen, mirrored, committed };
      // A shipment counts its bytes in the account without telling the store.
      if (offset >= seen && files.length < LINES_KEPT_MAX) lines.set(checkpoint, line);
    }
    files.push(line);
  }
  return { ...content, files, entries: new Map(content.entries), removed: { ...content.removed } };
}

/**
 * Encodes as JSON Lines, readable with `less` and `jq`: a header with the CRC of the rest, the applied entries, the
 * totals of removed files, then one line per checkpoint. 64-bit numbers are strings. The result is valid until the next
 * call with the same cache.
 */
export function* encodeInSteps(
  content: Snapshot,
  { buffers }: Pick<EncodingCache, "buffers"> = newEncodingCache(),
): Generator<undefined, readonly Buffer[]> {
  const { losses, removed, files, entries, isClosed, tombstones = [], unshippedArchives = [] } = content;
  const { hiddenPaths = {}, prunedAtMs } = content;
  const totals = {
    losses,
    removed: shortAccount(removed),
    prunedAtMs,
    ...(tombstones.length > 0 && { graves: tombstones }),
    ...(unshippedArchives.length > 0 && { unshippedArchives }),
    ...(Object.keys(hiddenPaths).length > 0 && { hiddenPaths }),
  };
  const parts = [linesOf([JSON.stringify(Object.fromEntries(entries)), JSON.stringify(totals)])];
  for (let from = 0; from < files.length; from += LINES_PER_STEP) {
    const lines = files.slice(from, from + LINES_PER_STEP).map(textOf);
    const step = from / LINES_PER_STEP;
    const allocate = (size: number) => {
      if (step >= BUFFERS_KEPT_MAX) return Buffer.allocUnsafe(size);
      const kept = buffers[step];
      buffers[step] = kept !== undefined && kept.length >= size ? kept : Buffer.allocUnsafeSlow(2 * size);
      return buffers[step].subarray(0, size);
    };
    parts.push(linesOf(lines, allocate));
    yield;
  }
  const crc = parts.reduce((sum, part) => crc32(part, sum), 0);
  const header: Header = { format: FORMAT, version: CHECKPOINT_VERSION, crc32: crc, isClosed };
  return [linesOf([JSON.stringify(header)]), ...parts];
}

function textOf(line: Line): string {
  if (typeof line.content !== "string") line.content = encodeCheckpoint(line.content);
  return line.content;
}

function linesOf(lines: readonly string[], allocate: (size: number) => Buffer = Buffer.allocUnsafe): Buffer {
  // Joining the lines first would make a string too large for the young generation.
  const bytes = allocate(lines.reduce((sum, line) => sum + Buffer.byteLength(line) + 1, 0));
  let at = 0;
  for (const line of lines) at = bytes.writeUInt8(NEWLINE, at + bytes.write(line, at));
  return bytes;
}

function encodeCheckpoint(checkpoint: Checkpoint): string {
  const { seen, doubted } = verifiableSize(checkpoint);
  // Bytes that no hash covers are counted by the next run, when it sees them.
  const unverified = checkpoint.seen - seen;
  const full = checkpoint.account;
  const account = shortAccount(unverified === 0 ? full : { ...full, seen: full.seen - unverified });
  return JSON.stringify(Object.assign(toStored(checkpoint), { seen, doubted, account }));
}

/** A checkpoint without the fields that are local to one data folder. */
export type SharedCheckpoint = Omit<Checkpoint, "account" | "isUnsure" | "mirrored" | "committed">;

/** The fields that have another name or type in JSON. Released versions read and write them in this form. */
interface StoredFields {
  readonly dev: string;
  readonly ino: string;
  readonly birthtimeNs: string;
  readonly isResting?: boolean;
  readonly mayComeRound?: boolean;
  readonly isGone?: boolean;
  readonly isMissing?: boolean;
  readonly cutBy?: LossReason;
  readonly isPacked?: boolean;
  readonly packedAs?: string;
  readonly cameRoundAtMs?: number;
}

/** A checkpoint as the checkpoint file and the positions topic hold it. */
export type StoredCheckpoint = StoredFields & Omit<SharedCheckpoint, RenamedField>;

type RenamedField = keyof FileIdentity | keyof Lifecycle | "isCompressed" | "archiveKey" | "reusedAtMs";

/** Other fields pass through in both directions, so those of a later version survive a rollback. */
export function toStored(checkpoint: SharedCheckpoint): StoredCheckpoint {
  const { writes, presence, truncatedBy, isCompressed, archiveKey, reusedAtMs } = checkpoint;
  // JSON omits undefined fields. A whole copy is much faster than one that leaves fields out.
  const copy: Omit<SharedCheckpoint, RenamedField> = { ...checkpoint };
  return Object.assign(copy, {
    writes: undefined,
    presence: undefined,
    dev: `${checkpoint.dev}`,
    ino: `${checkpoint.ino}`,
    birthtimeNs: `${checkpoint.birthtimeNs}`,
    ...(writes !== "expected" && { isResting: true }),
    ...(writes === "cycled" && { mayComeRound: true }),
    ...(presence !== "present" && { isGone: true }),
    ...(presence === "missing" && { isMissing: true }),
    ...(truncatedBy !== undefined && { truncatedBy: undefined, cutBy: truncatedBy }),
    ...(isCompressed !== undefined && { isCompressed: undefined, isPacked: isCompressed }),
    ...(archiveKey !== undefined && { archiveKey: undefined, packedAs: archiveKey }),
    ...(reusedAtMs !== undefined && { reusedAtMs: undefined, cameRoundAtMs: reusedAtMs }),
  });
}

/**
 * Inverse of {@link toStored}. `mayComeRound` counts only with `isResting`, and `isMissing` only with `isGone`: a version that knows
 * only the second flag of a pair leaves the first one behind when it clears the second.
 */
export function fromStored(stored: StoredCheckpoint): SharedCheckpoint {
  const { isResting, mayComeRound, isGone, isMissing, cutBy, isPacked, packedAs, cameRoundAtMs, ...others } =
    stored;
  const ended = mayComeRound === true ? "cycled" : "ended";
  const gone = isMissing === true ? "missing" : "deleted";
  return {
    ...others,
    dev: BigInt(stored.dev),
    ino: BigInt(stored.ino),
    birthtimeNs: BigInt(stored.birthtimeNs),
    writes: isResting === true ? ended : "expected",
    presence: isGone === true ? gone : "present",
    ...(cutBy !== undefined && { truncatedBy: cutBy }),
    ...(isPacked !== undefined && { isCompressed: isPacked }),
    ...(packedAs !== undefined && { archiveKey: packedAs }),
    ...(cameRoundAtMs !== undefined && { reusedAtMs: cameRoundAtMs }),
  };
}

/** The seen size as far as a later run can verify it by the stored hashes. A larger size is stored as unverified. */
export function verifiableSize(checkpoint: Checkpoint): Pick<Checkpoint, "seen" | "doubted"> {
  const { offset, fingerprint, furthest, doubted = 0 } = checkpoint;
  const seen = Math.min(checkpoint.seen, Math.max(offset, fingerprint.length, furthest?.to ?? 0));
  const largest = Math.max(checkpoint.seen, doubted);
  return largest > seen ? { seen, doubted: largest } : { seen };
}

/**
 * Inverse of {@link encodeInSteps}. Throws CodedError "ECHECKPOINT_VERSION" for a newer format, and
 * "ECHECKPOINT_DAMAGED" for corrupt or incomplete data. `name` is used in error messages.
 */
export function decodeCheckpoints(bytes: Buffer, name: string): CheckpointContent {
  const newline = bytes.indexOf(NEWLINE);
  const header = parseHeader(bytes.subarray(0, Math.max(newline, 0)), name);
  if (header.version > CHECKPOINT_VERSION) {
    throw new CodedError(
      "ECHECKPOINT_VERSION",
      `Cannot read checkpoints ${name}: format version ${header.version}, expected ${CHECKPOINT_VERSION} or less`,
    );
  }
  const body = bytes.subarray(newline + 1);
  const actual = crc32(body);
  if (actual !== header.crc32) throw damaged(name, `CRC ${actual}, expected ${header.crc32}`);
  const [entries = "{}", ...lines] = body.toString("utf8").trimEnd().split("\n");
  const totals = header.version === 1 ? {} : parseTotals(lines.shift());
  return {
    entries: new Map(Object.entries(JSON.parse(entries) as Record<string, number>)),
    files: lines.map(parseCheckpoint),
    removed: { ...newRemovedTotals(), ...totals.removed },
    ...(totals.graves !== undefined && { tombstones: totals.graves }),
    ...(totals.unshippedArchives !== undefined && { unshippedArchives: totals.unshippedArchives }),
    ...(totals.hiddenPaths !== undefined && { hiddenPaths: totals.hiddenPaths }),
    ...(totals.prunedAtMs !== undefined && { prunedAtMs: totals.prunedAtMs }),
    losses: totals.losses ?? 0,
    isClosed: header.isClosed ?? false,
  };
}

function parseHeader(line: Buffer, name: string): Header {
  try {
    const header = JSON.parse(line.toString("utf8")) as Header;
    if (header.format === FORMAT && Number.isInteger(header.version)) return header;
  } catch (error) {
    throw damaged(name, `the first line is not a valid header (${errorMessage(error)})`);
  }
  throw damaged(name, `the first line is not a valid header, expected format "${FORMAT}"`);
}

function parseTotals(line = "{}"): {
  readonly losses?: number;
  readonly removed?: Partial<RemovedTotals>;
  readonly unshippedArchives?: readonly string[];
  readonly hiddenPaths?: StoredHiddenPaths;
  readonly prunedAtMs?: number;
  readonly graves?: readonly Tombstone[];
} {
  return JSON.parse(line);
}

function parseCheckpoint(line: string): Checkpoint {
  const stored = JSON.parse(line) as StoredCheckpoint & { readonly account?: Partial<FileAccount> };
  // Format version 1 has no accounts.
  const account = stored.account === undefined ? accountFromV1(stored) : fullAccount(stored.account);
  return { ...fromStored(stored), account };
}

function damaged(name: string, why: string): CodedError {
  return new CodedError("ECHECKPOINT_DAMAGED", `Cannot use checkpoints ${name}: ${why}`);
}

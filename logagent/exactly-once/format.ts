import { z } from "zod";
import { CodedError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { keyPrefixOf, type Position } from "../outputs/output.ts";
import type { Checkpoint } from "../state/checkpoints/checkpoint.ts";
import {
  fromStored,
  type SharedCheckpoint,
  toStored,
  verifiableSize,
} from "../state/checkpoints/checkpoint-codec.ts";
import type { LossRecord } from "../state/losses/loss.ts";

const POSITION_VERSION = 1;

/** Identifies one value in the positions topic. */
export interface Stamp {
  /** The session that wrote the value. The name starts with the key prefix of its identity. */
  readonly writer: string;
  /** Increases with each value that an identity writes, across sessions. */
  readonly serial: number;
}

export interface FilePosition extends Stamp {
  readonly kind: "file";
  readonly key: string;
  readonly checkpoint: SharedCheckpoint;
}

/** Marks an entry as applied, so that `from: end` does not skip to the end again. */
export interface EntryMark extends Stamp {
  readonly kind: "entry";
  readonly key: string;
  readonly path: string;
  readonly appliedAtMs: number;
}

/** Asserts that the topic has every checkpoint its writer had before this serial. A checkpoint that is missing was removed. */
interface Head extends Stamp {
  readonly kind: "head";
  readonly key: string;
}

/** A loss record that the agent could not save on its disk. The positions have passed that loss, so no later run would find it. */
interface UnsavedLoss extends Stamp {
  readonly kind: "loss";
  readonly key: string;
  readonly loss: LossRecord;
}

export type Decoded =
  FilePosition | EntryMark | Head | UnsavedLoss | { readonly kind: "unreadable"; readonly key: string };

export function fileKey(identity: string, { ino, birthtimeNs, fingerprint, id }: SharedCheckpoint): string {
  return `${keyPrefixOf(identity)}file/${ino}/${birthtimeNs}/${fingerprint.hash}/${id}`;
}

/** The checkpoint id in a key, or undefined if it is not a file key. */
export function idOfKey(key: string): string | undefined {
  return /\/file\/-?\d+\/-?\d+\/[0-9a-f]*\/([^/]+)$/.exec(key)?.[1];
}

export function entryKey(identity: string, path: string): string {
  return `${keyPrefixOf(identity)}entry/${path}`;
}

export function headKey(identity: string): string {
  return `${keyPrefixOf(identity)}head`;
}

export function lossKey(identity: string, { file, from, to, noticedAtMs, reason }: LossRecord): string {
  return `${keyPrefixOf(identity)}loss/${file}/${from}/${to}/${noticedAtMs}/${reason}`;
}

/** Whether a checkpoint or a tombstone reflects the value with this stamp. */
export function hasSeenStamp({ mirrored }: Pick<Checkpoint, "mirrored">, { writer, serial }: Stamp): boolean {
  const mirroredSerial = mirrored?.[writer];
  return mirroredSerial !== undefined && mirroredSerial >= serial;
}

export function sharedOf(checkpoint: Checkpoint): SharedCheckpoint {
  const {
    account: _account,
    isUnsure: _isUnsure,
    mirrored: _mirrored,
    committed: _committed,
    ...shared
  } = checkpoint;
  return { ...shared, ...verifiableSize(checkpoint) };
}

/** Equal results mean that no write is needed. Timestamps are excluded, or an idle agent would keep writing. */
export function changeKeyOf(checkpoint: SharedCheckpoint): string {
  const fields = Object.entries(toStored(checkpoint)).filter(
    ([name, value]) => value !== undefined && name !== "seenAtMs" && name !== "writtenAtMs",
  );
  return JSON.stringify(fields.sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function encodeFile(checkpoint: SharedCheckpoint, stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, file: toStored(checkpoint) }));
}

export function encodeEntry(entry: Pick<EntryMark, "path" | "appliedAtMs">, stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, entry }));
}

export function encodeHead(stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, head: true }));
}

export function encodeUnsavedLoss(loss: LossRecord, stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, loss }));
}

/** Throws CodedError "EPOSITION_VERSION" for a newer format. Skipping the value would ship its file again. */
export function decodePosition(position: Position): Decoded {
  const key = position.key.toString();
  const json = tryParseJson(position.value);
  const version = versionSchema.safeParse(json).data?.version ?? POSITION_VERSION;
  if (version > POSITION_VERSION) {
    throw new CodedError(
      "EPOSITION_VERSION",
      `Cannot read the position ${key}: format version ${version}, expected ${POSITION_VERSION} or less; upgrade the agent`,
    );
  }
  const value = valueSchema.safeParse(json).data;
  if (value === undefined) return { kind: "unreadable", key };
  const { writer, serial } = value;
  if ("head" in value) return { kind: "head", key, writer, serial };
  if ("loss" in value) return { kind: "loss", key, writer, serial, loss: value.loss };
  if ("entry" in value) return { kind: "entry", key, writer, serial, ...value.entry };
  return { kind: "file", key, writer, serial, checkpoint: fromStored(value.file) };
}

export const count = z.int().min(0);
const bigintString = z.string().regex(/^-?\d+$/);
export const bytesHash = z.object({ length: count, hash: z.string() });
const versionSchema = z.object({ version: z.int() });
const stampSchema = versionSchema.extend({ writer: z.string(), serial: count });
/** The required fields of a stored checkpoint. */
export const checkpointSchema = z.object({
  id: z.string().min(1),
  dev: bigintString,
  ino: bigintString,
  birthtimeNs: bigintString,
  path: z.string(),
  entry: z.string(),
  topic: z.string(),
  fingerprint: bytesHash,
  offset: count,
  tail: bytesHash,
  seen: count,
  seenAtMs: z.number(),
});
/** Optional checkpoint fields pass through unvalidated, as in the checkpoint file. */
const fileSchema = checkpointSchema.loose().refine(({ seen, offset }) => seen >= offset);
const lossSchema = z.object({
  file: z.string(),
  path: z.string(),
  entry: z.string(),
  topic: z.string(),
  from: count,
  to: z.union([count, z.literal("unknown")]),
  // A later version may have more reasons.
  reason: z.custom<LossRecord["reason"]>((reason) => typeof reason === "string"),
  noticedAtMs: z.number(),
});
const valueSchema = z.union([
  stampSchema.extend({ loss: lossSchema }),
  stampSchema.extend({ file: fileSchema }),
  stampSchema.extend({ entry: z.object({ path: z.string(), appliedAtMs: z.number() }) }),
  stampSchema.extend({ head: z.literal(true) }),
]);

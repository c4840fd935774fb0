import { z } from "zod";
import { CodedError } from "../../../base/errors.ts";
import { jsonOf } from "../../../base/text/json.ts";
import { keyPrefixOf, type Position } from "../../outputs/transactional-port.ts";
import { toldTo } from "../checkpoints/checkpoint-codec.ts";
import type { CheckpointRecord } from "../checkpoints/record.ts";

export const POSITION_VERSION = 1;

/** A checkpoint record without what belongs to one data folder. */
export type SharedRecord = Omit<CheckpointRecord, "account" | "isUnsure" | "mirrored" | "committed">;

/** Names one value in the topic. */
export interface Stamp {
  /** The session that wrote it. Its name begins as the keys of its identity do. */
  readonly writer: string;
  /** Goes up with each value of an identity, over all sessions. */
  readonly serial: number;
}

export interface FilePosition extends Stamp {
  readonly kind: "file";
  readonly key: string;
  readonly record: SharedRecord;
}

/** Says that an entry was applied. `from: end` then skips nothing more. */
export interface EntryMark extends Stamp {
  readonly kind: "entry";
  readonly key: string;
  readonly path: string;
  readonly appliedAtMs: number;
}

/** Says that the topic has all that the checkpoints of its writer had before this serial. A record that it lacks was removed. */
export interface Head extends Stamp {
  readonly kind: "head";
  readonly key: string;
}

export type Decoded = FilePosition | EntryMark | Head | { readonly kind: "unreadable"; readonly key: string };

export function fileKey(identity: string, { ino, birthtimeNs, fingerprint, id }: SharedRecord): string {
  return `${keyPrefixOf(identity)}file/${ino}/${birthtimeNs}/${fingerprint.hash}/${id}`;
}

/** The id of the content that a key names. Undefined: it is no key of a file. */
export function idOfKey(key: string): string | undefined {
  return /\/file\/-?\d+\/-?\d+\/[0-9a-f]*\/([^/]+)$/.exec(key)?.[1];
}

export function entryKey(identity: string, path: string): string {
  return `${keyPrefixOf(identity)}entry/${path}`;
}

export function headKey(identity: string): string {
  return `${keyPrefixOf(identity)}head`;
}

export function sharedOf(record: CheckpointRecord): SharedRecord {
  const {
    account: _account,
    isUnsure: _isUnsure,
    mirrored: _mirrored,
    committed: _committed,
    ...shared
  } = record;
  return { ...shared, seen: Math.min(record.seen, toldTo(record)) };
}

/** Two records with the same gist need no second write. A new time alone is no news, or an idle agent would write. */
export function gistOf(record: SharedRecord): string {
  const fields = Object.entries(asJson(record)).filter(
    ([name]) => name !== "seenAtMs" && name !== "writtenAtMs",
  );
  return JSON.stringify(fields.sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function encodeFile(record: SharedRecord, stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, file: asJson(record) }));
}

export function encodeEntry(entry: Pick<EntryMark, "path" | "appliedAtMs">, stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, entry }));
}

export function encodeHead(stamp: Stamp): Buffer {
  return Buffer.from(JSON.stringify({ version: POSITION_VERSION, ...stamp, head: true }));
}

/** Throws CodedError "EPOSITION_VERSION" for a value of a newer agent. To pass over it would send its file again. */
export function decodePosition(position: Position): Decoded {
  const key = position.key.toString();
  const json = jsonOf(position.value);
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
  if ("entry" in value) return { kind: "entry", key, writer, serial, ...value.entry };
  return { kind: "file", key, writer, serial, record: value.file as SharedRecord };
}

function asJson(record: SharedRecord): object {
  const { dev, ino, birthtimeNs } = record;
  return { ...record, dev: `${dev}`, ino: `${ino}`, birthtimeNs: `${birthtimeNs}` };
}

const count = z.int().min(0);
const wide = z
  .string()
  .regex(/^-?\d+$/)
  .transform(BigInt);
const bytesHash = z.object({ length: count, hash: z.string() });
const versionSchema = z.object({ version: z.int() });
const stampSchema = versionSchema.extend({ writer: z.string(), serial: count });
/** The optional fields of a record pass as they are, as in the checkpoints. */
const fileSchema = z
  .looseObject({
    id: z.string().min(1),
    dev: wide,
    ino: wide,
    birthtimeNs: wide,
    path: z.string(),
    entry: z.string(),
    topic: z.string(),
    fingerprint: bytesHash,
    offset: count,
    tail: bytesHash,
    seen: count,
    seenAtMs: z.number(),
  })
  .refine(({ seen, offset }) => seen >= offset);
const valueSchema = z.union([
  stampSchema.extend({ file: fileSchema }),
  stampSchema.extend({ entry: z.object({ path: z.string(), appliedAtMs: z.number() }) }),
  stampSchema.extend({ head: z.literal(true) }),
]);

import { createHash } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CodedError } from "../../base/errors.ts";
import { BUCKETS } from "../backend/backend.ts";
import { LmdbBackend } from "../backend/lmdb-backend.ts";
import { META, META_MAGIC } from "../backend/lmdb-layout.ts";
import { openBolt } from "./bolt-reader.ts";
import { backendBatches, type Content, damaged } from "./content.ts";
import { openReadOnly, type ReadOnlyFile } from "./read-only-file.ts";
import { HASH_BYTES, hasHash } from "./snapshot-hash.ts";

const READ_BYTES = 1024 * 1024;

export interface SnapshotFile extends Content, AsyncDisposable {}

export interface SnapshotFileOptions {
  /** How to treat the trailing SHA-256. */
  readonly hash: "required" | "checkedIfThere" | "ignored";
  /** A snapshot from the first release is copied into a new subfolder of this one and opened there. */
  readonly scratchFolder: string;
  /** If set and the hash is ignored, an LMDB snapshot that doesn't match its seal is reported here instead of rejected. */
  readonly onDamage?: ((sentence: string) => void) | undefined;
  readonly signal: AbortSignal;
}

/**
 * Opens a saved snapshot read-only: a bbolt file, or the LMDB file that the first release sent. Throws CodedError
 * EDAMAGED, ESNAPSHOT or an errno code.
 */
export async function openSnapshotFile(path: string, options: SnapshotFileOptions): Promise<SnapshotFile> {
  await using opened = new AsyncDisposableStack();
  const whole = opened.use(await openReadOnly(path));
  const file = hasHash(whole.bytes) ? { ...whole, bytes: whole.bytes - HASH_BYTES } : whole;
  if (file === whole && options.hash === "required") {
    throw new CodedError(
      "ESNAPSHOT",
      `snapshot missing hash but --skip-hash-check=false: ${path} is truncated, or was copied from a data directory`,
    );
  }
  if (file !== whole && options.hash !== "ignored") await checkHash(file, options);
  const content = (await isLmdb(file)) ? await openLmdb(file, options, opened) : await openBolt(file);
  const held = opened.move();
  return { ...content, [Symbol.asyncDispose]: () => held.disposeAsync() };
}

/** The hash starts at `file.bytes`. */
async function checkHash(file: ReadOnlyFile, options: SnapshotFileOptions): Promise<void> {
  const hash = createHash("sha256");
  for await (const chunk of chunksOf(file, options)) hash.update(chunk);
  const found = hash.digest("hex");
  const expected = (await file.read(file.bytes, HASH_BYTES)).toString("hex");
  if (found !== expected)
    throw damaged(file.path, `it is corrupt: expected sha256 ${expected}, got ${found}`);
}

async function isLmdb(file: ReadOnlyFile): Promise<boolean> {
  if (file.bytes < META.bytes) return false;
  const head = await file.read(0, META.bytes);
  return head.readUInt32LE(META.magic) === META_MAGIC;
}

async function openLmdb(
  file: ReadOnlyFile,
  options: SnapshotFileOptions,
  opened: AsyncDisposableStack,
): Promise<Content> {
  const folder = await mkdtemp(join(options.scratchFolder, "snapshot-"));
  opened.defer(() => rm(folder, { recursive: true, force: true }));
  const path = join(folder, "db");
  await writeFile(path, chunksOf(file, options));
  const onDamage = options.hash === "ignored" ? options.onDamage : undefined;
  const opening = onDamage === undefined ? LmdbBackend.open(path) : LmdbBackend.salvage(path);
  const backend = await opening.catch((error: unknown) => {
    if (!(error instanceof CodedError)) throw error;
    throw new CodedError(
      error.code,
      error.message.replaceAll(path, () => file.path),
      { cause: error },
    );
  });
  opened.defer(() => backend.close());
  const { mismatch } = backend.checked;
  if (mismatch !== undefined)
    onDamage?.(`${file.path} is corrupt: ${mismatch}. Restoring its records anyway`);
  return {
    path: file.path,
    buckets: BUCKETS.toSorted(),
    totalBytes: file.bytes,
    async *batches(name) {
      const bucket = BUCKETS.find((known) => known === name);
      for (const batch of bucket === undefined ? [] : backendBatches(backend, bucket)) {
        yield batch;
        await nextTurn();
      }
    },
  };
}

async function* chunksOf(file: ReadOnlyFile, { signal }: SnapshotFileOptions): AsyncGenerator<Buffer> {
  for (let at = 0; at < file.bytes; at += READ_BYTES) {
    signal.throwIfAborted();
    yield await file.read(at, Math.min(READ_BYTES, file.bytes - at));
  }
}

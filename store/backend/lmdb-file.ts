import { constants, readSync } from "node:fs";
import { access, open, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { damagedBackend } from "./backend.ts";
import { type CheckedFile, checkPages } from "./lmdb-check.ts";
import { DATA_VERSION, META, META_MAGIC } from "./lmdb-layout.ts";
import type { PageSource } from "./lmdb-pages.ts";

const HEAD_BYTES = META.version + 4;
const NO_FILE: CheckedFile = { buckets: new Map(), sealedTxn: undefined, mismatch: undefined, strayPages: 0 };

/**
 * Rejects a path on which LMDB would crash or hang: a missing or read-only folder, a non-LMDB file, or a corrupt page.
 * Throws CodedError EFORMAT, EDAMAGED, or a system error code.
 */
export async function checkLmdbFile(path: string): Promise<CheckedFile> {
  await checkFolder(path);
  try {
    await using file = await open(path, constants.O_RDWR);
    const { size } = await file.stat();
    if (size === 0) return NO_FILE;
    const source = { path, bytes: size, read: (target: Buffer, at: number) => fill(file.fd, target, at) };
    checkHead(source);
    for (const steps = checkPages(source); ; await nextTurn()) {
      const step = steps.next();
      if (step.done === true) return step.value;
    }
  } catch (error) {
    const code = errorCode(error);
    if (code === "ENOENT") return NO_FILE;
    if (code === undefined || error instanceof CodedError) throw error;
    throw new CodedError(code, `Cannot open backend ${path}: ${errorMessage(error)}`, { cause: error });
  }
}

/** Like {@link checkLmdbFile}, but also rejects records that don't match the seal. */
export async function checkRecords(path: string): Promise<CheckedFile> {
  const checked = await checkLmdbFile(path);
  if (checked.mismatch !== undefined) throw damagedBackend(path, checked.mismatch);
  return checked;
}

export async function exists(path: string): Promise<boolean> {
  try {
    await stat(path);
    return true;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return false;
    throw error;
  }
}

async function checkFolder(path: string): Promise<void> {
  const folder = dirname(path);
  try {
    await access(folder, constants.W_OK | constants.X_OK);
  } catch (error) {
    const code = errorCode(error) ?? "EACCES";
    throw new CodedError(code, `Cannot open backend ${path}: directory ${folder} is not writable (${code})`, {
      cause: error,
    });
  }
}

function checkHead(file: PageSource): void {
  const foreign = (found: string) =>
    new CodedError(
      "EFORMAT",
      `Cannot open backend ${file.path}: ${found}, expected an LMDB file of data version ${DATA_VERSION}`,
    );
  if (file.bytes < HEAD_BYTES) throw foreign(`it has ${file.bytes} bytes`);
  const head = Buffer.alloc(HEAD_BYTES);
  file.read(head, 0);
  const magic = head.readUInt32LE(META.magic);
  const version = head.readUInt32LE(META.version);
  if (magic !== META_MAGIC) throw foreign(`magic number 0x${magic.toString(16)}`);
  if (version !== DATA_VERSION) throw foreign(`LMDB data version ${version}`);
}

/** Blocks the thread, as LMDB's own reads do. */
function fill(descriptor: number, target: Buffer, position: number): void {
  for (let at = 0; at < target.length;) {
    const read = readSync(descriptor, target, at, target.length - at, position + at);
    if (read === 0) throw Object.assign(new Error(`it ends at byte ${position + at}`), { code: "EIO" });
    at += read;
  }
}

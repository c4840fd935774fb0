import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CodedError } from "../../../base/errors.ts";
import { LmdbBackend } from "../../../store/backend/lmdb-backend.ts";
import { temporaryFolder } from "../../support/process.ts";
import { BackendHistory, contentHash } from "./backend-history.ts";

export const PAGE_BYTES = 4096;

export interface WrittenFile {
  readonly bytes: Buffer;
  /** The content hash after each commit. */
  readonly hashes: readonly string[];
}

export async function writtenFile(seed: number, commits: number): Promise<WrittenFile> {
  const path = join(temporaryFolder("backend"), "db");
  const backend = await LmdbBackend.open(path);
  const history = new BackendHistory(seed);
  const hashes: string[] = [];
  while (hashes.length < commits) {
    history.write(backend);
    await backend.commit();
    hashes.push(contentHash(backend));
  }
  await backend.close();
  return { bytes: readFileSync(path), hashes };
}

/**
 * Opens these bytes as a backend and returns its content hash, or undefined if it is rejected with an error that names
 * the file. A backend that opens must also accept writes and produce a valid copy.
 */
export async function openBytes(bytes: Buffer, folder: string): Promise<string | undefined> {
  const [path, copyPath] = [join(folder, "db"), join(folder, "copy")];
  for (const old of [path, copyPath]) rmSync(old, { force: true });
  writeFileSync(path, bytes);
  let backend: LmdbBackend;
  try {
    backend = await LmdbBackend.open(path);
  } catch (error) {
    assert.ok(error instanceof CodedError && error.message.includes(path), error as Error);
    assert.match(error.code, /^E(DAMAGED|FORMAT)$/, error.message);
    assert.ok(readFileSync(path).equals(bytes), "a file that is refused stays as it is");
    return undefined;
  }
  await using opened = new AsyncDisposableStack();
  opened.defer(() => backend.close());
  const hash = contentHash(backend);
  new BackendHistory(0).write(backend);
  const written = contentHash(backend);
  await backend.commit();
  await backend.copy(copyPath);
  const copy = await backend.openCopy(copyPath);
  opened.defer(() => copy.close());
  assert.equal(contentHash(copy), written);
  return hash;
}

/** Flips a bit at each occurrence of `text`. Writes in place, so that a process with the file open sees it. */
export function flipIn(path: string, text: string): void {
  const bytes = readFileSync(path);
  assert.ok(bytes.includes(text), `${path} has ${text}`);
  for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text, at + PAGE_BYTES))
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  writeFileSync(path, bytes, { flag: "r+" });
}

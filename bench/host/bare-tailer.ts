// The floor for a steady load. Once a second it lists the logs, reads and compresses their new bytes, and syncs the offsets.
// It has no watches, content checks, framing, parsing, encoding or network.
// Arguments: the logs' folder, the file for the offsets, and the codec.
import { closeSync, openSync, readdirSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { constants, gzipSync, zstdCompressSync } from "node:zlib";
import { unlessSystemError } from "../../base/errors.ts";

const INTERVAL_MS = 1_000;
const ROUND_BYTES_MAX = 16 * 1024 * 1024;

const [folder = "", offsetsPath = "", codec] = process.argv.slice(2);
const files = new Map<string, { readonly fd: number; offset: number }>();
const batch = Buffer.allocUnsafe(ROUND_BYTES_MAX);

setInterval(() => {
  const names = new Set(readdirSync(folder));
  for (const name of names.difference(files)) {
    const fd = unlessSystemError(() =>
      openSync(join(folder, name, name.endsWith(".log") ? "" : "0.log"), "r"),
    );
    if (fd !== undefined) files.set(name, { fd, offset: 0 });
  }
  let end = 0;
  for (const [name, file] of files) {
    const length = readSync(file.fd, batch, end, batch.length - end, file.offset);
    file.offset += length;
    end += length;
    if (names.has(name)) continue;
    closeSync(file.fd);
    files.delete(name);
  }
  if (end === 0) return;
  if (codec === "gzip") gzipSync(batch.subarray(0, end), { level: 1 });
  else zstdCompressSync(batch.subarray(0, end), { params: { [constants.ZSTD_c_compressionLevel]: 1 } });
  writeFileSync(offsetsPath, JSON.stringify([...files]), { flush: true });
}, INTERVAL_MS);

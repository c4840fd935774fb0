// The floor for a loaded agent: the system calls and native code that its guarantees require, with almost no
// JavaScript. At the agent's eager interval it stats each file, verifies its first and last known bytes, and reads,
// compresses and sends the new data. Once a second it lists the files and checkpoints the offsets. It does no framing
// or encoding.
// Arguments: the folder, the port of a server on 127.0.0.1, and the seconds to run.
import { hash } from "node:crypto";
import { fstatSync, mkdirSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { FINGERPRINT_BYTES, TAIL_BYTES } from "../../logagent/files/hash.ts";
import { SCAN_MS } from "../../logagent/inputs/file/discovery/scan-schedule.ts";
import { POLL_MS } from "../../logagent/inputs/file/registry/poll-schedule.ts";
import { writeNewest } from "../../logagent/state/checkpoints/checkpoint-file.ts";
import { CHECKPOINT_INTERVAL_MS } from "../../logagent/state/checkpoints/checkpoint-writer.ts";

const ROUND_BYTES_MAX = 16 * 1024 * 1024;

const [folder = "", port, seconds] = process.argv.slice(2);
const files = readdirSync(folder).map((name) => ({
  fd: openSync(join(folder, name), "r"),
  offset: 0,
  head: "",
  tail: "",
}));
const checkpoints = join(folder, "checkpoints");
mkdirSync(checkpoints);
const socket = connect(Number(port), "127.0.0.1").resume();
const chunk = Buffer.allocUnsafe(ROUND_BYTES_MAX);
const batch = Buffer.allocUnsafe(ROUND_BYTES_MAX);
const read = (fd: number, position: number, length: number) =>
  chunk.subarray(0, readSync(fd, chunk, 0, Math.min(length, ROUND_BYTES_MAX), position));

setInterval(() => {
  let end = 0;
  for (const file of files) {
    const { size } = fstatSync(file.fd);
    const known = Math.min(file.offset, TAIL_BYTES);
    // A trailing zero would reveal a preallocated file.
    read(file.fd, size - 1, 1);
    file.head = hash("sha256", read(file.fd, 0, FINGERPRINT_BYTES));
    const bytes = read(file.fd, file.offset - known, known + size - file.offset);
    if (known > 0 && hash("sha256", bytes.subarray(0, known)) !== file.tail)
      throw new Error("A file was rewritten");
    file.tail = hash("sha256", bytes.subarray(-TAIL_BYTES));
    end += bytes.copy(batch, end, known);
    // Rereading the first bytes would reveal a truncation during the read.
    read(file.fd, file.offset - known, TAIL_BYTES);
    file.offset += bytes.byteLength - known;
  }
  socket.write(gzipSync(batch.subarray(0, end), { level: 1 }));
}, POLL_MS);
setInterval(() => {
  for (const name of readdirSync(folder)) statSync(join(folder, name), { bigint: true });
}, SCAN_MS);
setTimeout(() => process.exit(), Number(seconds) * 1000);
console.log("reading");
for (;;) {
  await sleep(CHECKPOINT_INTERVAL_MS);
  await writeNewest(nodeDisk, checkpoints, [Buffer.from(JSON.stringify(files))]);
}

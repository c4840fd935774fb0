// The calls into the kernel and into Node's native code that the agent's promises need, with next to no JavaScript between them. At the
// agent's pace it asks each file for its size, reads what is new with the bytes before it, hashes both ends, compresses, and sends.
// It syncs the offsets once a second. It finds no lines, makes no records and looks for no files.
// Arguments: the folder, a port of 127.0.0.1 that answers, and seconds to run.
import { hash } from "node:crypto";
import { fdatasyncSync, fstatSync, openSync, readdirSync, readSync, writeSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { CHECKPOINT_INTERVAL_MS } from "../../logagent/checkpoint/checkpoint-pace.ts";
import { LOOK_MS } from "../../logagent/source/held/look-times.ts";
import { TAIL_BYTES } from "../../logagent/source/identity/file-hash.ts";

const ROUND_BYTES_MAX = 16 * 1024 * 1024;

const [folder = "", port, seconds] = process.argv.slice(2);
const files = readdirSync(folder).map((name) => ({
  fd: openSync(join(folder, name), "r"),
  offset: 0,
  tail: "",
}));
const checkpoints = openSync(join(folder, "checkpoints"), "w");
const socket = connect(Number(port), "127.0.0.1").resume();
const chunk = Buffer.allocUnsafe(ROUND_BYTES_MAX);
const batch = Buffer.allocUnsafe(ROUND_BYTES_MAX);

setInterval(() => {
  let end = 0;
  for (const file of files) {
    const known = Math.min(file.offset, TAIL_BYTES);
    const wanted = Math.min(known + fstatSync(file.fd).size - file.offset, ROUND_BYTES_MAX);
    const bytes = chunk.subarray(0, readSync(file.fd, chunk, 0, wanted, file.offset - known));
    if (known > 0 && hash("sha256", bytes.subarray(0, known)) !== file.tail)
      throw new Error("A file was rewritten");
    file.tail = hash("sha256", bytes.subarray(-TAIL_BYTES));
    file.offset += bytes.byteLength - known;
    end += bytes.copy(batch, end, known);
  }
  socket.write(gzipSync(batch.subarray(0, end), { level: 1 }));
}, LOOK_MS);
setInterval(() => {
  writeSync(checkpoints, JSON.stringify(files), 0);
  fdatasyncSync(checkpoints);
}, CHECKPOINT_INTERVAL_MS);
setTimeout(() => process.exit(), Number(seconds) * 1000);
console.log("reading");

// The least that Node needs to follow the logs of a folder: it reads what is new at the agent's pace, and compresses it once with the
// default codec. It finds no lines, checks nothing, sends nothing and keeps no checkpoint. Arguments: the folder, and seconds to run.
import { openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { LOOK_MS } from "../../logagent/source/held/look-times.ts";

const ROUND_BYTES_MAX = 16 * 1024 * 1024;

const [folder = "", seconds] = process.argv.slice(2);
const fds = readdirSync(folder).map((name) => openSync(join(folder, name), "r"));
const bytes = Buffer.allocUnsafe(ROUND_BYTES_MAX);
const timer = setInterval(() => {
  let end = 0;
  for (const fd of fds) end += readSync(fd, bytes, end, bytes.byteLength - end, null);
  gzipSync(bytes.subarray(0, end), { level: 1 });
}, LOOK_MS);
setTimeout(() => clearInterval(timer), Number(seconds) * 1000);
console.log("reading");

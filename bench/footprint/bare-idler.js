// What an idle agent needs of Node and the kernel, and no more. It loads Node's modules for gRPC, HTTP, hashes and codecs, and holds the
// files of a folder open. It asks for the folder's time each second, and for each file's size as often as a wide task does.
// It is plain JavaScript, because stripping types would cost memory. Arguments: the folder, the sweep's interval in ms, and seconds to run.
import "node:crypto";
import { fstatSync, openSync, readdirSync, statSync } from "node:fs";
import "node:http";
import "node:http2";
import { join } from "node:path";
import "node:zlib";

const [folder = "", sweepMs, seconds] = process.argv.slice(2);
const fds = readdirSync(folder).map((name) => openSync(join(folder, name), "r"));

setInterval(() => statSync(folder), 1_000);
setInterval(() => {
  for (const fd of fds) fstatSync(fd);
}, Number(sweepMs));
setTimeout(() => process.exit(), Number(seconds) * 1000);
console.log("idling");

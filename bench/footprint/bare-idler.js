// The floor for an idle agent. It loads Node's modules for gRPC, HTTP, hashes and codecs, and keeps a folder's files
// open. It stats the folder every second, and each file at the agent's sweep interval. It is plain JavaScript because
// type stripping costs memory. Arguments: the folder, the sweep interval in ms, and the seconds to run.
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

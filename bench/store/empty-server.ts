import { fdatasync, openSync, writeSync } from "node:fs";
import { createServer } from "node:net";
import { parseArgs } from "node:util";

/**
 * The floor of the store benchmarks: accepts a store's flags, stores nothing, and sends the same response to every gRPC
 * message. With `--sync` it first writes a sector and calls `fdatasync` in the thread pool, as the store does so that a
 * hung disk cannot block reads and leases.
 */
const { values } = parseArgs({ strict: false });

const PREFACE_BYTES = 24;
const FRAME_HEADER_BYTES = 9;
const [DATA, HEADERS, SETTINGS, WINDOW_UPDATE] = [0, 1, 4, 8];
const SECTOR = Buffer.alloc(512, 1);
const GREETING = Buffer.concat([
  frame({ type: SETTINGS, flags: 0 }, ""),
  frame({ type: WINDOW_UPDATE, flags: 0 }, "\x7f\0\0\0"),
]);
const SETTINGS_ACK = frame({ type: SETTINGS, flags: 1 }, "");
/** The message has an empty header, and 100 in field 3, which is the TTL in lease responses. */
const RESPONSE = Buffer.concat([
  frame({ type: HEADERS, flags: 4 }, "\x88\x0f\x10\x10application/grpc"),
  frame({ type: DATA, flags: 0 }, "\0\0\0\0\x04\x0a\0\x18\x64"),
  frame({ type: HEADERS, flags: 5 }, "\0\x0bgrpc-status\x010"),
]);

const file = values.sync === true ? openSync(String(values["data-dir"]), "w") : undefined;

createServer({ noDelay: true }, (socket) => {
  let unread = Buffer.alloc(0);
  let at = PREFACE_BYTES;
  socket.on("error", () => socket.destroy()).write(GREETING);
  socket.on("data", (chunk: Buffer) => {
    unread = Buffer.concat([unread, chunk]);
    const responses: Buffer[] = [];
    while (at + FRAME_HEADER_BYTES <= unread.length) {
      const length = unread.readUIntBE(at, 3);
      if (unread[at + 3] === SETTINGS && unread[at + 4] === 0) responses.push(SETTINGS_ACK);
      if (unread[at + 3] === DATA && length > 0) responses.push(responseFor(unread.readUInt32BE(at + 5)));
      at += FRAME_HEADER_BYTES + length;
    }
    [unread, at] = [unread.subarray(at), Math.max(0, at - unread.length)];
    if (responses.length > 0) afterSync(() => socket.write(Buffer.concat(responses)));
  });
}).listen(Number(new URL(String(values["listen-client-urls"])).port), "127.0.0.1", () =>
  console.log("ready to serve client requests"),
);

function afterSync(send: () => void): void {
  if (file === undefined) send();
  else {
    writeSync(file, SECTOR, 0, SECTOR.length, 0);
    fdatasync(file, send);
  }
}

function responseFor(streamId: number): Buffer {
  const frames = Buffer.from(RESPONSE);
  for (let at = 0; at < frames.length; at += FRAME_HEADER_BYTES + frames.readUIntBE(at, 3))
    frames.writeUInt32BE(streamId, at + 5);
  return frames;
}

function frame({ type, flags }: { readonly type: number; readonly flags: number }, payload: string): Buffer {
  return Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, 0, ...Buffer.from(payload, "latin1")]);
}

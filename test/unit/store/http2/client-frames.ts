import { encodeHeaders } from "../../../../store/http2/hpack-encoder.ts";
import { FLAG, FRAME, PREFACE } from "../../../../store/http2/protocol.ts";

export interface SeenFrame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function frame(
  type: number,
  flags: number,
  id: number,
  payload: Uint8Array = Buffer.alloc(0),
): Buffer {
  return Buffer.concat([uint32(payload.length * 256 + type), Buffer.from([flags]), uint32(id), payload]);
}

export const HELLO = Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0)]);
export const PING = frame(FRAME.ping, 0, 0, Buffer.from("12345678"));

export const setting = (id: number, value: number) =>
  frame(FRAME.settings, 0, 0, Buffer.concat([Buffer.from([0, id]), uint32(value)]));
export const grow = (id: number, bytes: number) => frame(FRAME.windowUpdate, 0, id, uint32(bytes));
export const cancel = (id: number) => frame(FRAME.reset, 0, id, uint32(8));
export const message = (bytes: Uint8Array, flag = 0) =>
  Buffer.concat([Buffer.from([flag]), uint32(bytes.length), bytes]);
export const block = (path: string) =>
  encodeHeaders({ ":method": "POST", ":scheme": "http", ":path": path, "content-type": "application/grpc" });
export const open = (id: number, headers: Buffer) => frame(FRAME.headers, FLAG.endHeaders, id, headers);
export const request = (id: number, headers: Buffer, body: Uint8Array = Buffer.alloc(0)) =>
  Buffer.concat([open(id, headers), frame(FRAME.data, FLAG.endStream, id, message(body))]);

/** Concatenates the frames for stream ids 1, 3, 5 and so on. */
export function repeated(count: number, make: (id: number) => Buffer): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, index) => make(2 * index + 1)));
}

/** Parses complete frames, independently of the server's parser. */
export function framesOf(bytes: Buffer): SeenFrame[] {
  const frames: SeenFrame[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 9 + bytes.readUIntBE(at, 3);
    frames.push({
      type: bytes.readUInt8(at + 3),
      flags: bytes.readUInt8(at + 4),
      id: bytes.readUInt32BE(at + 5),
      payload: bytes.subarray(at + 9, end),
    });
    at = end;
  }
  return frames;
}

export function bodyOf(frames: readonly SeenFrame[], stream: number): Buffer {
  return Buffer.concat(
    frames.filter(({ type, id }) => type === FRAME.data && id === stream).map(({ payload }) => payload),
  );
}

/** Returns [stream id, error code] for each RST_STREAM. */
export function resetsOf(frames: readonly SeenFrame[]): number[][] {
  return frames
    .filter(({ type }) => type === FRAME.reset)
    .map(({ id, payload }) => [id, payload.readUInt32BE()]);
}

import type { FrameHeader } from "./frame-writer.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import {
  ConnectionError,
  ERROR,
  type ErrorCode,
  FLAG,
  FRAME,
  NO_BYTES,
  PAYLOAD_BYTES_MAX,
  SETTING,
  type Span,
  WINDOW_BYTES_MAX,
} from "./protocol.ts";

/** A frame that isn't subject to flow control. */
export interface ControlFrame extends FrameHeader {
  readonly payload: Uint8Array;
}

const SETTING_BYTES = 6;

export const SETTINGS_ACK: ControlFrame = {
  type: FRAME.settings,
  flags: FLAG.ack,
  streamId: 0,
  payload: NO_BYTES,
};
export const PING: ControlFrame = { type: FRAME.ping, flags: 0, streamId: 0, payload: Buffer.alloc(8) };

export function pingAck({ bytes, start, end }: Span): ControlFrame {
  const payload = Buffer.allocUnsafe(end - start);
  bytes.copy(payload, 0, start, end);
  return { type: FRAME.ping, flags: FLAG.ack, streamId: 0, payload };
}

export function resetFrame(streamId: number, code: ErrorCode): ControlFrame {
  return { type: FRAME.reset, flags: 0, streamId, payload: uint32(code) };
}

export function windowUpdate({
  streamId,
  bytes,
}: {
  readonly streamId: number;
  readonly bytes: number;
}): ControlFrame {
  return { type: FRAME.windowUpdate, flags: 0, streamId, payload: uint32(bytes) };
}

export function goAway(
  lastStreamId: number,
  why: { readonly code: ErrorCode; readonly message: string },
): ControlFrame {
  const payload = Buffer.concat([uint32(lastStreamId), uint32(why.code), Buffer.from(why.message)]);
  return { type: FRAME.goAway, flags: 0, streamId: 0, payload };
}

export function serverSettings(streamsMax: number): ControlFrame {
  const settings = [
    [SETTING.maxConcurrentStreams, streamsMax],
    [SETTING.initialWindowSize, HTTP2_LIMITS.streamWindowBytes],
    [SETTING.maxHeaderListSize, HTTP2_LIMITS.headerBytes],
  ] as const;
  const payload = Buffer.concat(settings.flatMap(([id, value]) => [Buffer.from([0, id]), uint32(value)]));
  return { type: FRAME.settings, flags: 0, streamId: 0, payload };
}

/** Parses a SETTINGS frame into values by ID. The last value of an ID wins. Throws ConnectionError. */
export function readSettings({ bytes, start, end }: Span): ReadonlyMap<number, number> {
  const settings = new Map<number, number>();
  for (let at = start; at < end; at += SETTING_BYTES) {
    const id = bytes.readUInt16BE(at);
    const value = bytes.readUInt32BE(at + 2);
    const isWindow = id === SETTING.initialWindowSize;
    const isWrong =
      (isWindow && value > WINDOW_BYTES_MAX) ||
      (id === SETTING.enablePush && value > 1) ||
      (id === SETTING.maxFrameSize && (value < PAYLOAD_BYTES_MAX || value >= 2 ** 24));
    if (isWrong)
      throw new ConnectionError(
        isWindow ? ERROR.flowControl : ERROR.protocol,
        `Setting ${id} cannot be ${value}`,
      );
    settings.set(id, value);
  }
  return settings;
}

function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

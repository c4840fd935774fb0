// Headers and message framing of gRPC over HTTP/2 (grpc/doc/PROTOCOL-HTTP2.md).
import { encodeHeaders } from "../../../http2/hpack-encoder.ts";
import type { GrpcStatus } from "../../rpc/status.ts";

/** The message prefix: compressed flag (1 byte) and length (4 bytes). */
export const PREFIX_BYTES = 5;
export const RESPONSE_HEADERS = encodeHeaders({ ":status": "200", "content-type": "application/grpc" });
export const OK_TRAILERS = encodeHeaders({ "grpc-status": "0" });

/** Even when percent-encoded, this fits the 8 KiB of trailers that clients accept. */
const DETAILS_BYTES_MAX = 2048;
const CACHED_PREFIXES_MAX = 1024;
const prefixes = new Array<Uint8Array | undefined>(CACHED_PREFIXES_MAX).fill(undefined);
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/** The prefix of an uncompressed message. The result may be shared, so don't modify it. */
export function prefixOf(length: number): Uint8Array {
  if (length >= CACHED_PREFIXES_MAX) return newPrefix(length);
  prefixes[length] ??= newPrefix(length);
  return prefixes[length];
}

export function trailersOf({ code, details }: GrpcStatus): Buffer {
  const text = Buffer.from(details).toString("utf8", 0, DETAILS_BYTES_MAX);
  return encodeHeaders({ "grpc-status": String(code), "grpc-message": encodeURI(text) });
}

/** A Trailers-Only response. Lists the accepted encodings, in case the request's was unsupported. */
export function trailersOnly(trailers: Uint8Array): Buffer {
  return Buffer.concat([RESPONSE_HEADERS, ENCODINGS, trailers]);
}

const ENCODINGS = encodeHeaders({ "grpc-accept-encoding": "identity,deflate,gzip" });

/** Parses `grpc-timeout`, rounding up. Returns undefined if it is malformed. */
export function parseTimeoutMs(text: string): number | undefined {
  // The protocol allows 8 digits. grpc-js may round up to 9.
  if (!/^\d{1,9}[HMSmun]$/.test(text)) return undefined;
  return Math.ceil(Number.parseInt(text, 10) * (UNIT_MS[text.slice(-1)] ?? 0));
}

function newPrefix(length: number): Uint8Array {
  return Uint8Array.of(0, length >>> 24, length >>> 16, length >>> 8, length);
}

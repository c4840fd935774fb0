import { createHmac } from "node:crypto";

/** HMAC-SHA256, in hex. */
export function keyedHash(key: Uint8Array, bytes: Uint8Array): string {
  return createHmac("sha256", key).update(bytes).digest("hex");
}

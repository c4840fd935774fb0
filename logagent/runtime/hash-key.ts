import { readFileSync, statSync } from "node:fs";
import { CodedError, fileProblem } from "../../base/errors.ts";
import { counted } from "../../base/text/format.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";

/** A shorter key could be guessed from one record whose value is known. */
const KEY_BYTES_MIN = 16;
const FILE_BYTES_MAX = 64 * 1024;

/** The key for the `redact` rules with `hash`, if the agent has one. Throws CodedError "EBADCONFIG". */
export function loadHashKey({
  redaction: { keyFile },
}: Pick<AgentConfig, "redaction">): Uint8Array | undefined {
  try {
    return keyFile === undefined ? undefined : readKeyFile(keyFile);
  } catch (cause) {
    throw new CodedError("EBADCONFIG", `Cannot read redaction.keyFile ${keyFile}: ${fileProblem(cause)}`, {
      cause,
    });
  }
}

/** Ignores a byte order mark and trailing ASCII whitespace. The rest is used as it is, without decoding hex or base64. */
export function readKeyFile(path: string): Uint8Array {
  const stats = statSync(path);
  // Opening a FIFO would block the event loop.
  if (!stats.isFile()) throw new Error("it is not a regular file");
  if (stats.size > FILE_BYTES_MAX) throw new Error(`it is larger than ${FILE_BYTES_MAX} bytes`);
  // Latin-1 keeps the bytes of a binary key.
  const key = readFileSync(path, "latin1").replace(/^\xef\xbb\xbf|[\t-\r ]+$/g, "");
  if (key.length < KEY_BYTES_MIN)
    throw new Error(
      `the key has ${counted(key.length, "byte")}, expected at least ${KEY_BYTES_MIN}: create one with "openssl rand -hex 32"`,
    );
  // Not a pooled Buffer, whose whole pool would be copied with each job for a worker.
  return new Uint8Array(Buffer.from(key, "latin1"));
}

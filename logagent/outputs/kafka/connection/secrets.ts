import { readFileSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { fileProblem } from "../../../../base/errors.ts";
import { DeliveryError } from "../../batching/destination.ts";
import type { KafkaOptions } from "../producer-settings.ts";

const PASSWORD_BYTES_MAX = 64 * 1024;
/** The first byte of every version of the keytab format. */
const KEYTAB_MAGIC = 5;

/** The SASL password or OAuth client secret. Call it for each authentication. Throws DeliveryError. */
export function saslPassword({ password, passwordFile }: KafkaOptions["sasl"]): string {
  try {
    return passwordFile === undefined ? password : readPasswordFile(passwordFile);
  } catch (error) {
    throw secretFileError(`sink.sasl.passwordFile ${passwordFile}`, error);
  }
}

/** Ignores a byte order mark and one trailing newline. Synchronous, because kafkajs and the store client read the password as a property. */
export function readPasswordFile(path: string): string {
  const stats = statSync(path);
  // Opening a FIFO would block the event loop.
  if (!stats.isFile()) throw new Error("it is not a regular file");
  if (stats.size > PASSWORD_BYTES_MAX) throw new Error(`it is larger than ${PASSWORD_BYTES_MAX} bytes`);
  const password = readFileSync(path, "utf8").replace(/^\ufeff|\r?\n$/g, "");
  if (password === "") throw new Error("it is empty");
  return password;
}

/** Rejects if the file is unusable, which libkrb5 would report only as missing credentials. */
export async function checkKeytab(path: string): Promise<void> {
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(1));
  if (buffer[0] !== KEYTAB_MAGIC) throw new Error("it is not a keytab");
}

export function secretFileError(what: string, cause: unknown): DeliveryError {
  return new DeliveryError("SASL_AUTHENTICATION_FAILED", `Cannot read ${what}: ${fileProblem(cause)}`, {
    remedy: "wait",
    cause,
  });
}

import { X509Certificate } from "node:crypto";
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { CodedError, errorMessage } from "../../base/errors.ts";
import type { KeyPairPaths, TlsSettings } from "../../base/net/tls-settings.ts";

const YEAR_MS = 365 * 24 * 3_600_000;
/** Allows for clients whose clock is behind. */
const BACKDATED_MS = 3_600_000;

/** Generates the `--auto-tls` certificate, unless a valid one exists. Throws CodedError ETLS. */
export async function ensureSelfSigned({ own, selfSigned }: TlsSettings, nowMs: number): Promise<void> {
  if (own === undefined || selfSigned === undefined || (await isValid(own, nowMs))) return;
  const made = await (await import("./x509.ts")).selfSigned({
    hosts: selfSigned.hosts,
    notBefore: new Date(nowMs - BACKDATED_MS),
    notAfter: new Date(nowMs + selfSigned.years * YEAR_MS),
  });
  const { cert, key } = own;
  try {
    await mkdir(dirname(cert.path), { recursive: true, mode: 0o700 });
    // Write the key first, so that a crash never leaves a certificate without its key.
    await writeFile(key.path, made.key, { mode: 0o600, flush: true });
    await writeFile(`${cert.path}.tmp`, made.cert, { flush: true });
    await rename(`${cert.path}.tmp`, cert.path);
  } catch (error) {
    const message = `Cannot generate a certificate for --${cert.flag} in ${dirname(cert.path)}: ${errorMessage(error)}`;
    throw new CodedError("ETLS", message, { cause: error });
  }
}

function isValid({ cert }: KeyPairPaths, nowMs: number): Promise<boolean> {
  return readFile(cert.path)
    .then((pem) => new X509Certificate(pem).validToDate.getTime() > nowMs)
    .catch(() => false);
}

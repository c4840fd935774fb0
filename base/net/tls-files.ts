import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createSecureContext, getCACertificates } from "node:tls";
import { errorMessage } from "../errors.ts";

/** Contents of PEM files, as Node's TLS takes them. */
export interface TlsFiles {
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

/** A file that cannot be read, or that no connection can be made with. */
export interface TlsFileProblem {
  readonly name: keyof TlsFiles;
  readonly path: string;
  /** Its message is a clause about the file. */
  readonly cause: unknown;
}

type TlsPaths = { readonly [name in keyof TlsFiles]?: string | undefined };

const CERTIFICATE =
  /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[\s\S]*?-----END (?:X509 |TRUSTED )?CERTIFICATE-----/g;
const PRIVATE_KEY = /-----BEGIN (?:[A-Z0-9]+ )*PRIVATE KEY-----/;
const ENCRYPTED = /-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type: 4,ENCRYPTED/m;
/** First byte of whatever is in DER, the binary form. */
const DER_SEQUENCE = 0x30;

/**
 * What a connection is made with: the files of {@link readNamedTlsFiles}, and always a `ca`. Where no file is named for it, `ca`
 * holds the authorities of the system and those of Node. They take a while to load, so call this only for a connection with TLS.
 */
export async function readTlsFiles(
  paths: TlsPaths,
  problem: (problem: TlsFileProblem) => Error,
): Promise<TlsFiles & { readonly ca: Buffer }> {
  const files = await readNamedTlsFiles(paths, problem);
  return { ...files, ca: files.ca ?? defaultAuthorities() };
}

/** The paths for a connection to the store. gRPC has a variable for its authorities, and ignores it once it is given a `ca`. */
export function withGrpcAuthorities(paths: TlsPaths): TlsPaths {
  return { ...paths, ca: paths.ca ?? (process.env.GRPC_DEFAULT_SSL_ROOTS_FILE_PATH || undefined) };
}

/**
 * Reads the files that the options name, and holds them to what TLS asks of them: a bad one is found here, and not by a
 * connection that never comes. Rejects with what `problem` makes of the first that cannot be used.
 */
export async function readNamedTlsFiles(
  paths: TlsPaths,
  problem: (problem: TlsFileProblem) => Error,
): Promise<TlsFiles> {
  const read = async (name: keyof TlsFiles, check: (bytes: Buffer) => void): Promise<TlsFiles> => {
    const path = paths[name];
    if (path === undefined) return {};
    try {
      const bytes = await readFile(path);
      check(bytes);
      return { [name]: bytes };
    } catch (cause) {
      throw problem({ name, path, cause });
    }
  };
  const ca = await read("ca", checkCertificates);
  const cert = await read("cert", checkCertificates);
  const key = await read("key", (bytes) => checkKey(bytes, cert.cert, paths.cert));
  return { ...ca, ...cert, ...key };
}

/** Node reads them once in the life of a process. */
let authorities: Buffer | undefined;

function defaultAuthorities(): Buffer {
  if (authorities !== undefined) return authorities;
  // A `ca` replaces what Node trusts by default: its bundled authorities, and those of NODE_EXTRA_CA_CERTS.
  const all = [...getCACertificates("default"), ...getCACertificates("system")];
  // Most are there several times, with lines of different lengths. Each connection would parse each copy.
  const distinct = new Map(all.map((pem) => [pem.replaceAll("\n", ""), pem]));
  authorities = Buffer.from([...distinct.values()].join("\n"));
  return authorities;
}

/** Throws an Error whose message is a clause about the file. */
function checkCertificates(bytes: Buffer): void {
  const text = pemText(bytes, "openssl x509 -inform der -in FILE -out FILE.pem");
  const blocks = text.match(CERTIFICATE);
  if (blocks === null) {
    const found = PRIVATE_KEY.test(text) ? "it holds a private key" : "there is no certificate in it";
    throw new Error(`${found}, expected PEM text with a line "-----BEGIN CERTIFICATE-----"`);
  }
  blocks.forEach((block, index) => {
    try {
      new X509Certificate(block);
    } catch (error) {
      throw new Error(`certificate ${index + 1} in it is damaged (${errorMessage(error)})`, { cause: error });
    }
  });
}

function checkKey(bytes: Buffer, cert: Buffer | undefined, certPath: string | undefined): void {
  const text = pemText(bytes, "openssl pkey -inform der -in FILE -out FILE.pem");
  if (ENCRYPTED.test(text)) {
    throw new Error(
      "it is encrypted, expected a key without a passphrase (openssl pkey -in FILE -out FILE.plain)",
    );
  }
  if (!PRIVATE_KEY.test(text)) {
    const found =
      text.match(CERTIFICATE) === null ? "there is no private key in it" : "it holds a certificate";
    throw new Error(`${found}, expected PEM text with a line "-----BEGIN PRIVATE KEY-----"`);
  }
  let key: KeyObject;
  try {
    key = createPrivateKey(bytes);
  } catch (error) {
    throw new Error(`the key in it is damaged (${errorMessage(error)})`, { cause: error });
  }
  if (cert === undefined) return;
  if (!new X509Certificate(cert).checkPrivateKey(key)) {
    throw new Error(`it is not the key of the certificate in ${certPath}`);
  }
  // What else the library refuses, such as a key that is too short.
  createSecureContext({ cert, key: bytes });
}

/** Throws for the binary form, with the command that makes text of it. */
function pemText(bytes: Buffer, conversion: string): string {
  if (bytes[0] === DER_SEQUENCE && !bytes.includes("-----BEGIN")) {
    throw new Error(`it is in DER, the binary form, expected PEM text (${conversion})`);
  }
  return bytes.toString("latin1");
}

import { statSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { SecureContext, SecureContextOptions } from "node:tls";
import type { Clock } from "../../base/async/clock.ts";
import { CodedError, errorCode, errorMessage, unlessSystemError } from "../../base/errors.ts";
import type { Logger } from "../../base/log/logger.ts";
import { clientContext } from "../../base/net/tls-client.ts";
import { readNamedTlsFiles, readTlsFiles } from "../../base/net/tls-files.ts";
import type { KeyPairPaths, NamedPath, TlsSettings } from "../../base/net/tls-settings.ts";

/** After these errors, the files are reloaded even if they haven't changed. */
const TRANSIENT_ERRORS = ["EMFILE", "ENFILE", "ENOMEM", "EIO", "ESTALE"];
const RETRY_MS = 5_000;

interface Options {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
}

/** A snapshot of the TLS files. */
export interface Credentials {
  readonly serving: SecureContextOptions;
  readonly dialing: SecureContext;
  /** Serial numbers of revoked certificates. */
  readonly crl: ReadonlySet<bigint>;
}

/**
 * Holds certificates, CAs and CRLs, and reloads them all when any file changes. A certificate and its key aren't
 * replaced atomically, so the last good set stays in use if loading fails.
 */
export class CredentialFiles {
  readonly settings: TlsSettings;
  readonly #clock: Options["clock"];
  readonly #logger: Logger;
  #stamp: string;
  #retryAtMs = Number.POSITIVE_INFINITY;
  #current: Promise<Credentials>;

  private constructor(settings: TlsSettings, { clock, logger }: Options) {
    this.settings = settings;
    this.#clock = clock;
    this.#logger = logger;
    this.#stamp = stampOf(settings);
    this.#current = readCredentials(settings);
  }

  /** Throws CodedError ETLS, naming the flag and the file. */
  static async open(settings: TlsSettings, options: Options): Promise<CredentialFiles> {
    const files = new CredentialFiles(settings, options);
    await files.#current;
    return files;
  }

  /** Returns the same object until a file changes. Never rejects. */
  current(): Promise<Credentials> {
    const stamp = stampOf(this.settings);
    if (stamp !== this.#stamp || this.#clock.monotonicMs() >= this.#retryAtMs) {
      this.#stamp = stamp;
      this.#retryAtMs = Number.POSITIVE_INFINITY;
      this.#current = this.#current.then((last) => this.#reload(last));
    }
    return this.#current;
  }

  async #reload(last: Credentials): Promise<Credentials> {
    try {
      const credentials = await readCredentials(this.settings);
      this.#logger.info({ certificate: this.settings.own?.cert.path }, "reloaded TLS files");
      return credentials;
    } catch (error) {
      const code = error instanceof Error ? errorCode(error.cause) : undefined;
      if (TRANSIENT_ERRORS.includes(code ?? "")) this.#retryAtMs = this.#clock.monotonicMs() + RETRY_MS;
      this.#logger.error(
        { reason: errorMessage(error) },
        "cannot reload TLS files, keeping the previous ones",
      );
      return last;
    }
  }
}

/** stat() follows symlinks, so this also changes when Kubernetes swaps a secret's symlink. */
function stampOf({ own, dialing, ca, crl }: TlsSettings): string {
  const files = new Set([own?.cert, own?.key, dialing?.cert, dialing?.key, ca, crl]);
  return [...files]
    .map((file) => file && unlessSystemError(() => statSync(file.path, { throwIfNoEntry: false })))
    .map((stats) => stats && `${stats.ino}:${stats.size}:${stats.ctimeMs}`)
    .join(" ");
}

async function readCredentials(settings: TlsSettings): Promise<Credentials> {
  const { own, dialing, ca, crl, minVersion, maxVersion, ciphers } = settings;
  const needsCa = settings.requiresCertificate || settings.selfSigned === undefined;
  const readCa = needsCa ? readTlsFiles : readNamedTlsFiles;
  const common = {
    ...(await readCa({ ca: ca?.path }, ({ cause }) => unusable(ca, cause))),
    minVersion,
    maxVersion,
    ...(ciphers !== undefined && { ciphers }),
    // As in Go, an intermediate CA may be the trust anchor.
    allowPartialTrustChain: true,
  };
  return {
    serving: { ...common, ...(await readPair(own)) },
    dialing: clientContext({ ...common, ...(await readPair(dialing)) }),
    crl: crl === undefined ? new Set() : await readRevoked(crl),
  };
}

function readPair(pair: KeyPairPaths | undefined): Promise<SecureContextOptions> {
  return readNamedTlsFiles({ cert: pair?.cert.path, key: pair?.key.path }, ({ name, cause }) =>
    unusable(name === "key" ? pair?.key : pair?.cert, cause),
  );
}

async function readRevoked(file: NamedPath): Promise<ReadonlySet<bigint>> {
  const { revokedSerials } = await import("./x509.ts");
  try {
    return revokedSerials(await readFile(file.path));
  } catch (error) {
    throw unusable(file, error);
  }
}

function unusable(file: NamedPath | undefined, cause: unknown): CodedError<"ETLS"> {
  return new CodedError("ETLS", `Cannot use --${file?.flag} ${file?.path}: ${errorMessage(cause)}`, {
    cause,
  });
}

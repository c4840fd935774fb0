import type { TlsSettings, TlsVersion } from "../base/net/tls-settings.ts";
import { UsageError } from "./store/command-line.ts";
import { listOf } from "./store/flag-types.ts";
import type { StoreFlags } from "./store/flags.ts";

const VERSIONS: Readonly<Record<string, TlsVersion>> = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" };
/** As in Go, these can't be switched off. */
const SUITES_OF_1_3 = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];
const SUITE =
  /^TLS_(ECDHE_RSA|ECDHE_ECDSA|RSA)_WITH_(AES_128_GCM_SHA256|AES_256_GCM_SHA384|AES_(?:128|256)_CBC_SHA|AES_128_CBC_SHA256|CHACHA20_POLY1305(?:_SHA256)?)$/;
/** Go knows them and OpenSSL has dropped them. Old lists have them beside good ones. */
const BROKEN_SUITE = /^TLS_\w+_WITH_(?:RC4_128|3DES_EDE_CBC)_SHA$/;

/** Reads the flags for versions and cipher suites. Throws UsageError. */
export function tlsProtocol(flags: StoreFlags): Pick<TlsSettings, "minVersion" | "maxVersion" | "ciphers"> {
  const minVersion = versionOf(flags, "tls-min-version") ?? "TLSv1.2";
  const maxVersion = versionOf(flags, "tls-max-version") ?? "TLSv1.3";
  if (minVersion > maxVersion)
    throw new UsageError(
      `min version (${flags["tls-min-version"]}) is greater than max version (${flags["tls-max-version"]})`,
    );
  const suites = listOf(flags["cipher-suites"]);
  if (suites.length === 0) return { minVersion, maxVersion, ciphers: undefined };
  if (minVersion === "TLSv1.3")
    throw new UsageError("cipher suites cannot be configured when only TLS1.3 is enabled");
  const older = suites.filter((suite) => !SUITES_OF_1_3.includes(suite) && !BROKEN_SUITE.test(suite));
  return { minVersion, maxVersion, ciphers: [...SUITES_OF_1_3, ...older.map(openSslName)].join(":") };
}

function versionOf(flags: StoreFlags, flag: "tls-min-version" | "tls-max-version"): TlsVersion | undefined {
  const text = flags[flag];
  if (text === "" || Object.hasOwn(VERSIONS, text)) return VERSIONS[text];
  throw new UsageError(`Cannot use --${flag} "${text}": expected TLS1.2 or TLS1.3`);
}

function openSslName(suite: string): string {
  const [, exchange, cipher] = SUITE.exec(suite) ?? [];
  if (exchange === undefined || cipher === undefined)
    throw new UsageError(
      `Cannot use --cipher-suites: "${suite}" is unknown, expected a name such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256`,
    );
  const short = cipher.replace("AES_", "AES").replace("_CBC", "").replace("POLY1305_SHA256", "POLY1305");
  return (exchange === "RSA" ? short : `${exchange}_${short}`).replaceAll("_", "-");
}

import { join } from "node:path";
import { withoutBrackets } from "../../base/net/address.ts";
import type { KeyPairPaths, NamedPath, TlsSettings } from "../../base/net/tls-settings.ts";
import { tlsProtocol } from "../tls-protocol.ts";
import { UsageError } from "./command-line.ts";
import { listOf } from "./flag-types.ts";
import type { StoreFlags } from "./flags.ts";

type Side = "client" | "peer";
type TextFlag = {
  [Name in keyof StoreFlags]: StoreFlags[Name] extends string ? Name : never;
}[keyof StoreFlags];

/** The flags of each side, by what they mean. */
const FLAGS = {
  client: {
    pair: ["cert-file", "key-file"],
    authorities: "trusted-ca-file",
    revoked: "client-crl-file",
    requires: "client-cert-auth",
    names: "client-cert-allowed-cn",
    hosts: "client-cert-allowed-hostname",
    auto: "auto-tls",
    urls: ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls", "listen-console-urls"],
  },
  peer: {
    pair: ["peer-cert-file", "peer-key-file"],
    authorities: "peer-trusted-ca-file",
    revoked: "peer-crl-file",
    requires: "peer-client-cert-auth",
    names: "peer-cert-allowed-cn",
    hosts: "peer-cert-allowed-hostname",
    auto: "peer-auto-tls",
    urls: ["listen-peer-urls"],
  },
} as const;

/** Undefined: this side has no TLS at all. Throws UsageError. */
export function tlsSettings(side: Side, flags: StoreFlags, dataFolder: string): TlsSettings | undefined {
  const named = FLAGS[side];
  const secureUrls = named.urls.flatMap((flag) => flags[flag]).filter(isSecure);
  const given = pairOf(flags, named.pair);
  const authorities = pathOf(flags, named.authorities);
  // A member may dial others by TLS before it has moved to TLS itself.
  const mayDial = side === "peer" && (given !== undefined || authorities !== undefined || flags[named.auto]);
  if (secureUrls.length === 0 && !mayDial) return undefined;
  const isSelfSigned = given === undefined && flags[named.auto];
  if (given === undefined && !isSelfSigned && secureUrls.length > 0)
    throw new UsageError(
      `Cannot listen on ${secureUrls[0]}: expected --${named.pair[0]} and --${named.pair[1]}, or --${named.auto}`,
    );
  const own = isSelfSigned ? selfSignedPair(join(dataFolder, "fixtures", side), named.auto) : given;
  return {
    own,
    dialing: (side === "peer" && pairOf(flags, ["peer-client-cert-file", "peer-client-key-file"])) || own,
    authorities,
    revoked: pathOf(flags, named.revoked),
    ...admission(side, flags),
    checksAddress: side === "peer" && !flags["peer-skip-client-san-verification"],
    namesUser: side === "client" && flags["client-cert-auth"],
    selfSigned: isSelfSigned
      ? { hosts: hostsOf(side, flags), years: Math.max(1, flags["self-signed-cert-validity"]) }
      : undefined,
    ...tlsProtocol(flags),
  };
}

/** The URLs that serve without TLS, although a flag asks for certificates there. Metrics are often left open on purpose, and the console guards itself. */
export function urlsWithoutTls(flags: StoreFlags): readonly string[] {
  return Object.values(FLAGS).flatMap(({ pair, authorities, requires, auto, urls }) => {
    const isAsked = flags[pair[0]] !== "" || flags[authorities] !== "" || flags[requires] || flags[auto];
    const plain = urls.flatMap((flag) =>
      flag === "listen-metrics-urls" || flag === "listen-console-urls" ? [] : flags[flag],
    );
    return isAsked ? plain.filter((url) => !isSecure(url)) : [];
  });
}

export function isSecure(url: string): boolean {
  return /^(?:https|unixs):/.test(url);
}

/** A rule about certificates is refused if nobody has to show one. It would look like a lock, and let everybody in. */
function admission(
  side: Side,
  flags: StoreFlags,
): Pick<TlsSettings, "requiresCertificate" | "allowedNames" | "allowedHosts"> {
  const { requires, authorities, names, hosts, revoked } = FLAGS[side];
  const requiresCertificate = flags[requires] || flags[authorities] !== "";
  const rule = [names, hosts, revoked].find((flag) => flags[flag] !== "");
  if (rule !== undefined && !requiresCertificate)
    throw new UsageError(
      `Cannot use --${rule}: nobody is asked for a certificate, expected --${authorities} too`,
    );
  if (flags[names] !== "" && flags[hosts] !== "")
    throw new UsageError(`Cannot use both --${names} and --${hosts}: expected one of them`);
  return { requiresCertificate, allowedNames: listOf(flags[names]), allowedHosts: listOf(flags[hosts]) };
}

function pathOf(flags: StoreFlags, flag: TextFlag): NamedPath | undefined {
  return flags[flag] === "" ? undefined : { path: flags[flag], flag };
}

function pairOf(
  flags: StoreFlags,
  [certFlag, keyFlag]: readonly [TextFlag, TextFlag],
): KeyPairPaths | undefined {
  const [cert, key] = [pathOf(flags, certFlag), pathOf(flags, keyFlag)];
  if (cert !== undefined && key !== undefined) return { cert, key };
  if (cert === undefined && key === undefined) return undefined;
  const [has, lacks] = cert === undefined ? [keyFlag, certFlag] : [certFlag, keyFlag];
  throw new UsageError(`Cannot use --${has} alone: expected --${lacks} too`);
}

/** Where etcd keeps them. */
function selfSignedPair(folder: string, flag: string): KeyPairPaths {
  return { cert: { path: join(folder, "cert.pem"), flag }, key: { path: join(folder, "key.pem"), flag } };
}

function hostsOf(side: Side, flags: StoreFlags): readonly string[] {
  const advertised = flags[side === "peer" ? "initial-advertise-peer-urls" : "advertise-client-urls"];
  const urls = [...FLAGS[side].urls.flatMap((flag) => flags[flag]), ...advertised].filter(isSecure);
  return [...new Set(urls.map((url) => withoutBrackets(URL.parse(url)?.hostname || "localhost")))];
}

import { z } from "zod";
import { readWord } from "../schema/coerce.ts";
import { AUTH_FLAGS } from "./auth.ts";
import { goBoolean, goDuration, goInteger, goText, listOf, urlList } from "./flag-types.ts";

const MAX_UINT32 = 2 ** 32 - 1;
const YEARS_MAX = 100;

const text = (doc: string) => goText.default("").describe(doc);
const flag = (doc: string) => goBoolean.default(false).describe(doc);

/** etcd's TLS flags, which apply to https:// URLs. */
const TLS_FLAGS = {
  "cert-file": text("Certificate that clients see. Each file of TLS is read again when it changes."),
  "key-file": text("Its private key."),
  "trusted-ca-file": text("Authorities of clients. With it, every client needs a certificate."),
  "client-cert-auth": flag("Every client needs a certificate, and its common name counts as the user."),
  "client-crl-file": text("List of revoked client certificates, in DER or PEM."),
  "client-cert-allowed-cn": text(
    "A client's certificate must have one of these common names. etcd has this only in its config file.",
  ),
  "client-cert-allowed-hostname": text("A client's certificate must be valid for one of these hosts."),
  "auto-tls": flag("Make a self-signed certificate for clients, if none is given."),
  "peer-cert-file": text("Certificate that other members see."),
  "peer-key-file": text("Its private key."),
  "peer-client-cert-file": text(
    "Certificate with which this member dials others. Default: --peer-cert-file.",
  ),
  "peer-client-key-file": text("Its private key."),
  "peer-trusted-ca-file": text("Authorities of members. With it, every member needs a certificate."),
  "peer-client-cert-auth": flag("Every member that dials needs a certificate."),
  "peer-crl-file": text("List of revoked certificates of members, in DER or PEM."),
  "peer-cert-allowed-cn": text("A member's certificate must have one of these common names."),
  "peer-cert-allowed-hostname": text("A member's certificate must be valid for one of these hosts."),
  "peer-skip-client-san-verification": flag(
    "A member may dial from an address that its certificate does not name.",
  ),
  "peer-auto-tls": flag("Make a self-signed certificate for members. It encrypts, but proves nothing."),
  "self-signed-cert-validity": goInteger(0, YEARS_MAX)
    .default(1)
    .describe("Years for which such a certificate is valid."),
  "tls-min-version": goText.default("TLS1.2").describe("TLS1.2 or TLS1.3."),
  "tls-max-version": text("TLS1.2 or TLS1.3. Default: the newest."),
  "cipher-suites": text("Suites of TLS 1.2, by their IANA names. Default: those of Node."),
} as const;

type TlsFlag = keyof typeof TLS_FLAGS;

/** In a config file, the TLS flags are in two sections under other names (etcd embed/config.go securityConfig). */
export const TLS_SECTIONS: Readonly<Record<string, Readonly<Record<string, TlsFlag | undefined>>>> = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "trusted-ca-file": "trusted-ca-file",
    "client-cert-auth": "client-cert-auth",
    "auto-tls": "auto-tls",
    "allowed-cn": "client-cert-allowed-cn",
    "allowed-hostname": "client-cert-allowed-hostname",
    // etcd uses these to dial itself, which this store never does.
    "client-cert-file": undefined,
    "client-key-file": undefined,
    "skip-client-san-verification": undefined,
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "trusted-ca-file": "peer-trusted-ca-file",
    "client-cert-auth": "peer-client-cert-auth",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
};

/** The flags for cluster bootstrap through discovery. */
export const DISCOVERY_FLAGS = {
  "discovery-endpoints": text(
    "Client URLs of another store, at which the first members of this cluster meet.",
  ),
  "discovery-token": text("Name of this cluster at --discovery-endpoints. Each new cluster needs a new one."),
  "discovery-dial-timeout": goDuration
    .default(2_000)
    .describe("How long a connection to that store may take."),
  "discovery-request-timeout": goDuration.default(5_000).describe("How long its answer may take."),
  "discovery-keepalive-time": goDuration
    .default(2_000)
    .describe("How long that connection is silent before it is pinged; less than 10s counts as 10s."),
  "discovery-keepalive-timeout": goDuration
    .default(6_000)
    .describe("How long the answer to a ping may take."),
  "discovery-insecure-transport": goBoolean
    .default(true)
    .describe("false: endpoints without a scheme use TLS, also if no file is named for it."),
  "discovery-insecure-skip-tls-verify": goBoolean
    .default(false)
    .describe("Accept any certificate of that store. Only for tests."),
  "discovery-cert": text("Certificate to show to that store."),
  "discovery-key": text("Key of --discovery-cert."),
  "discovery-cacert": text("Authorities of that store's certificate. Default: those of the system."),
  "discovery-user": text('User at --discovery-endpoints: "<name>" or "<name>:<password>".'),
  "discovery-password": text("Password of --discovery-user."),
  discovery: text("The old form: URL of a folder of the v2 keys API, in which the first members meet."),
  "discovery-proxy": text("HTTP proxy for --discovery."),
  "discovery-srv": text("Domain whose SRV records name the members."),
  "discovery-srv-name": text("Tells clusters of one domain apart: _etcd-server-<name>._tcp.<domain>."),
} as const;

export type DiscoveryFlag = keyof typeof DISCOVERY_FLAGS;
export type DiscoveryFlags = {
  readonly [Name in DiscoveryFlag]: ReturnType<(typeof DISCOVERY_FLAGS)[Name]["parse"]>;
} & { readonly "initial-cluster": string };

/** A config file can also set the v3 discovery flags in this section, under the keys below. */
export const DISCOVERY_SECTION = "discovery-config";
const SECTION_KEYS: Readonly<Record<string, DiscoveryFlag>> = {
  token: "discovery-token",
  "client.endpoints": "discovery-endpoints",
  "client.dial-timeout": "discovery-dial-timeout",
  "client.request-timeout": "discovery-request-timeout",
  "client.keepalive-time": "discovery-keepalive-time",
  "client.keepalive-timeout": "discovery-keepalive-timeout",
  "client.secure.cert": "discovery-cert",
  "client.secure.key": "discovery-key",
  "client.secure.cacert": "discovery-cacert",
  "client.secure.insecure-transport": "discovery-insecure-transport",
  "client.secure.insecure-skip-tls-verify": "discovery-insecure-skip-tls-verify",
  "client.auth.username": "discovery-user",
  "client.auth.password": "discovery-password",
};

/** Flattens the section into dotted paths and values. `flag` is undefined for an unknown key. */
export function* discoverySectionValues(
  content: unknown,
  path = "",
): Iterable<{ readonly path: string; readonly flag: string | undefined; readonly value: unknown }> {
  if (content === null || content === "") return;
  if (typeof content !== "object" || Array.isArray(content)) {
    yield { path, flag: Object.hasOwn(SECTION_KEYS, path) ? SECTION_KEYS[path] : undefined, value: content };
    return;
  }
  for (const [key, value] of Object.entries(content))
    yield* discoverySectionValues(value, path === "" ? key : `${path}.${key}`);
}

/** The flags for HTTP on the client ports. */
const HTTP_FLAGS = {
  "enable-grpc-gateway": goBoolean
    .default(true)
    .describe("Serve the API as JSON too: POST /v3/kv/put and the others."),
  cors: goText
    .transform(listOf)
    .default([])
    .describe(
      'Origins, such as https://app.example, whose web pages may use the API; "*": all. Without it, pages get only the probes and the metrics.',
    ),
  "host-whitelist": goText
    .transform(listOf)
    .default(["*"])
    .describe(
      'Names and addresses that a request of HTTP without TLS may have as its Host; empty or "*": all.',
    ),
};

const CONSOLE_FLAGS = {
  "listen-console-urls": urlList
    .default([])
    .describe(
      "URLs to serve the console on, a page that shows the fleet and changes it: http://127.0.0.1:2382. Other machines need https:// and users.",
    ),
  "advertise-console-url": goText
    .default("")
    .describe("Where agents reach the console to send a live tail. Default: where it listens."),
  "console-require-secret": goBoolean
    .default(false)
    .describe(
      "While the store has no users, the console opens only with the secret link in the file console-link of the data directory.",
    ),
  "console-prefix": goText.default("/logagent").describe("Where the console finds the agents' keys."),
};

const V2_FLAGS = {
  "enable-v2": goBoolean
    .default(false)
    .describe(
      "Serve the v2 keys API of etcd 3.4 on the client URLs. Its tree is kept in the keys below __v2/.",
    ),
};

/** etcd server/etcdserver/server.go. */
export const DEFAULT_SNAPSHOT_COUNT = 10_000;

/** A case-insensitive enum. */
function oneOf<const Words extends readonly [string, ...string[]]>(...words: Words) {
  return z
    .unknown()
    .transform((value) => readWord(String(value), words))
    .refine((word): word is Words[number] => words.includes(word), `one of ${words.join(", ")}`);
}

/**
 * The `logstore` flags that have an effect, with etcd's names and defaults. The config file uses the same names. The
 * environment variable for `--foo-bar` is `ETCD_FOO_BAR`.
 */
export const storeFlagsSchema = z.strictObject({
  name: goText.default("default").describe("Human-readable name of this member."),
  "data-dir": goText.default("").describe('Folder of the data. Default "<name>.etcd".'),
  "wal-dir": goText
    .default("")
    .describe(
      "Folder for the write-ahead log, as on a disk of its own. A log that is elsewhere moves there.",
    ),
  "listen-peer-urls": urlList
    .default(["http://localhost:2380"])
    .describe("URLs to listen on for other members."),
  "listen-client-urls": urlList
    .default(["http://localhost:2379"])
    .describe(
      "URLs to serve clients on: gRPC, its JSON form, and /health, /livez, /readyz, /version and /metrics.",
    ),
  "listen-client-http-urls": urlList.default([]).describe("URLs that serve the same without gRPC."),
  "listen-metrics-urls": urlList.default([]).describe("URLs that serve only those five paths."),
  "initial-advertise-peer-urls": urlList
    .default(["http://localhost:2380"])
    .describe("This member's peer URLs as others know them; its id is computed from them."),
  "advertise-client-urls": urlList
    .default(["http://localhost:2379"])
    .describe("This member's client URLs as others know them. Required when --listen-client-urls is set."),
  "initial-cluster": goText
    .default("")
    .describe('Members at the start: "<name>=<peer URL>,…". Default: this member alone.'),
  "initial-cluster-state": oneOf("new", "existing")
    .default("new")
    .describe("new: bootstrap a cluster. existing: join one. Without effect once there is data."),
  "initial-cluster-token": goText
    .default("etcd-cluster")
    .describe("Goes into the cluster's id, so that clusters with the same URLs differ."),
  "force-new-cluster": goBoolean
    .default(false)
    .describe(
      "Go on alone with this member's data: the others are removed from the cluster. For when a majority of the disks is lost.",
    ),
  "strict-reconfig-check": goBoolean
    .default(true)
    .describe("Refuse changes of the members that would lose the quorum."),
  "max-learners": goInteger(0, MAX_UINT32).default(1).describe("Learners that the cluster may have at once."),
  "heartbeat-interval": goInteger(0, MAX_UINT32, "ms")
    .default(100)
    .describe("Heartbeat interval in milliseconds."),
  "election-timeout": goInteger(0, MAX_UINT32, "ms")
    .default(1_000)
    .describe("Election timeout in milliseconds; at least 5 heartbeat intervals, at most 50000."),
  "snapshot-count": goInteger(0, Number.MAX_SAFE_INTEGER)
    .default(DEFAULT_SNAPSHOT_COUNT)
    .describe("Entries that the log keeps behind what is applied, for members that lag; 0 is the default."),
  "quota-backend-bytes": goInteger(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER, "bytes")
    .default(0)
    .describe("Size of the data above which writes are refused with an alarm; 0 is 2 GiB, below 0 no limit."),
  "max-txn-ops": goInteger(0, MAX_UINT32).default(128).describe("Operations that one transaction may have."),
  "max-request-bytes": goInteger(1, MAX_UINT32, "bytes")
    .default(1.5 * 1024 * 1024)
    .describe("Size of a request in bytes that is still accepted."),
  "max-concurrent-streams": goInteger(1, MAX_UINT32)
    .default(MAX_UINT32)
    .describe(
      "Calls that one client connection may have open. The default means 65536 with --grpc-transport own.",
    ),
  "grpc-transport": oneOf("own", "grpc-js")
    .default("own")
    .describe(
      "What serves gRPC: the store's own HTTP/2, or the slower library @grpc/grpc-js. etcd has no such flag.",
    ),
  "grpc-keepalive-interval": goDuration
    .default(2 * 3_600_000)
    .describe("How long a client connection is silent before it is pinged; 0: never."),
  "grpc-keepalive-timeout": goDuration
    .default(20_000)
    .describe("How long after such a ping a silent connection is closed."),
  "auto-compaction-mode": oneOf("periodic", "revision")
    .default("periodic")
    .describe("What --auto-compaction-retention counts: time, or revisions."),
  "auto-compaction-retention": goText
    .default("0")
    .describe('History to keep: "10m", "1h", a number of hours, or a number of revisions; 0: all of it.'),
  "watch-progress-notify-interval": goDuration
    .default(600_000)
    .describe("How often a silent watch that asked for it is told the store's revision; 100ms at least."),
  "corrupt-check-time": goDuration
    .default(4 * 3_600_000)
    .describe(
      "How often the leader compares what the members hold; 0: never, etcd's default. Members that differ would tell " +
        "agents different things and nobody would notice, and a comparison costs seconds of CPU time per GiB.",
    ),
  "compact-hash-check-time": goDuration
    .default(60_000)
    .describe(
      "How often the leader compares what the members' compactions hashed; with --feature-gates CompactHashCheck=true.",
    ),
  "feature-gates": goText
    .default("")
    .describe(
      '"<name>=true,…". CompactHashCheck: see --compact-hash-check-time. InitialCorruptCheck: a member with data compares it ' +
        "with the other members' before it takes part in anything, and does not start when they differ.",
    ),
  metrics: goText
    .default("basic")
    .describe("extensive: /metrics also has the durations of calls, by method."),
  ...DISCOVERY_FLAGS,
  ...TLS_FLAGS,
  ...AUTH_FLAGS,
  ...HTTP_FLAGS,
  ...CONSOLE_FLAGS,
  ...V2_FLAGS,
  "log-level": oneOf("debug", "info", "warn", "error", "panic", "fatal")
    .default("info")
    .describe("Least level that is logged; JSON lines on stderr."),
});

export type StoreFlags = z.output<typeof storeFlagsSchema>;
export type StoreFlagName = keyof StoreFlags;

/** Flags that control the command itself rather than the store. */
export const COMMAND_FLAGS = {
  "config-file": {
    schema: goText,
    doc: "YAML file with these settings. With one, flags and ETCD_ variables do not count.",
  },
  version: { schema: goBoolean, doc: "Print the version and exit." },
  help: { schema: goBoolean, doc: "Print this and exit." },
} as const;

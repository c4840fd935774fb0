import { z } from "zod";
import { commaList } from "../../base/text/format.ts";
import { readWord } from "../schema/coerce.ts";
import { AUTH_FLAGS } from "./auth.ts";
import { goBoolean, goDuration, goInteger, goText, urlList } from "./flag-types.ts";

const MAX_UINT32 = 2 ** 32 - 1;
const YEARS_MAX = 100;

const text = (doc: string) => goText.default("").describe(doc);
const flag = (doc: string) => goBoolean.default(false).describe(doc);
/** The default uses command-line syntax, so that the help can print it. */
const duration = (value: string, doc: string) => goDuration.prefault(value).describe(doc);

const CLIENT_TLS_FLAGS = {
  "cert-file": text("server certificate for client connections; all TLS files are reloaded when they change"),
  "key-file": text("private key for --cert-file"),
  "trusted-ca-file": text(
    "CA bundle that verifies client certificates; if set, every client needs a certificate",
  ),
  "client-cert-auth": flag("require a client certificate, and use its common name as the user name"),
  "client-crl-file": text("certificate revocation list for client certificates, in DER or PEM"),
  "client-cert-allowed-cn": text(
    "comma-separated common names; a client certificate must have one of them (etcd has this option only in its config file)",
  ),
  "client-cert-allowed-hostname": text(
    "comma-separated host names; a client certificate must be valid for one of them",
  ),
  "auto-tls": flag("generate a self-signed certificate for client connections if --cert-file is not set"),
} as const;

const PEER_TLS_FLAGS = {
  "peer-cert-file": text("certificate for connections between members"),
  "peer-key-file": text("private key for --peer-cert-file"),
  "peer-client-cert-file": text(
    "certificate for outgoing connections to other members (default: --peer-cert-file)",
  ),
  "peer-client-key-file": text("private key for --peer-client-cert-file"),
  "peer-trusted-ca-file": text(
    "CA bundle that verifies peer certificates; if set, every member needs a certificate",
  ),
  "peer-client-cert-auth": flag("require a certificate from every member that connects"),
  "peer-crl-file": text("certificate revocation list for peer certificates, in DER or PEM"),
  "peer-cert-allowed-cn": text("comma-separated common names; a peer certificate must have one of them"),
  "peer-cert-allowed-hostname": text(
    "comma-separated host names; a peer certificate must be valid for one of them",
  ),
  "peer-skip-client-san-verification": flag(
    "accept a member that connects from an address that is not in its certificate, as behind NAT",
  ),
  "peer-auto-tls": flag(
    "generate a self-signed peer certificate; traffic is encrypted, but members are not authenticated",
  ),
} as const;

const SHARED_TLS_FLAGS = {
  "self-signed-cert-validity": goInteger(0, YEARS_MAX)
    .default(1)
    .describe("validity in years of the certificates that --auto-tls and --peer-auto-tls generate"),
  "tls-min-version": goText.default("TLS1.2").describe("minimum TLS version: TLS1.2 or TLS1.3"),
  "tls-max-version": text("maximum TLS version: TLS1.2 or TLS1.3 (default: the newest)"),
  "cipher-suites": text(
    "comma-separated IANA names of the TLS 1.2 cipher suites to allow (default: Node's list)",
  ),
} as const;

type TlsFlag = keyof typeof CLIENT_TLS_FLAGS | keyof typeof PEER_TLS_FLAGS;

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
    "comma-separated client URLs of the discovery service: another store, where the initial members register",
  ),
  "discovery-token": text(
    "name of this cluster in the discovery service; use a new token for each new cluster",
  ),
  "discovery-dial-timeout": duration("2s", "timeout for connecting to the discovery service"),
  "discovery-request-timeout": duration("5s", "timeout for a request to the discovery service"),
  "discovery-keepalive-time": duration(
    "2s",
    "interval between keepalive pings to the discovery service; values below 10s, including the default, are raised to 10s",
  ),
  "discovery-keepalive-timeout": duration("6s", "timeout for the response to a keepalive ping"),
  "discovery-insecure-transport": goBoolean
    .default(true)
    .describe("if false, use TLS for discovery endpoints that have no scheme, even if no TLS file is set"),
  "discovery-insecure-skip-tls-verify": flag(
    "do not verify the certificate of the discovery service (for testing only)",
  ),
  "discovery-cert": text("client certificate for the discovery service"),
  "discovery-key": text("private key for --discovery-cert"),
  "discovery-cacert": text("CA bundle that verifies the discovery service (default: the system's CAs)"),
  "discovery-user": text("user for the discovery service, as <name> or <name>:<password>"),
  "discovery-password": text("password for --discovery-user"),
  discovery: text(
    "URL for legacy v2 discovery: a directory in the v2 keys API, where the initial members register",
  ),
  "discovery-proxy": text("HTTP proxy for --discovery"),
  "discovery-srv": text("domain whose DNS SRV records list the initial members"),
  "discovery-srv-name": text(
    "SRV name suffix, for a domain with several clusters: _etcd-server-<name>._tcp.<domain>",
  ),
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
    .describe("also serve the v3 API as JSON over HTTP, such as POST /v3/kv/put"),
  "enable-v2": flag(
    "serve the v2 keys API of etcd 3.4 on the client URLs; its data is stored under the key prefix __v2/",
  ),
  cors: goText
    .transform(commaList)
    .default([])
    .describe(
      'comma-separated origins whose web pages may use the API, such as https://app.example, or "*" for all; other pages can read only the health checks and metrics',
    ),
  "host-whitelist": goText
    .transform(commaList)
    .default(["*"])
    .describe(
      'comma-separated names and addresses to accept in the Host header of HTTP requests without TLS; empty or "*" accepts all',
    ),
};

const CONSOLE_FLAGS = {
  "listen-console-urls": urlList
    .default([])
    .describe(
      "comma-separated URLs to serve the web console on, such as http://127.0.0.1:2382; access from other machines requires https:// and authentication",
    ),
  "advertise-console-url": text(
    "console URL that agents send live tails to (default: the URL that the console listens on)",
  ),
  "console-require-secret": flag(
    "while authentication is disabled, require the secret link in <data-dir>/console-link to open the console",
  ),
  "console-prefix": goText.default("/logagent").describe("key prefix of the fleet that the console manages"),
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

const MEMBER_FLAGS = {
  name: goText.default("default").describe("name of this member, unique in the cluster"),
  "data-dir": text("data directory (default: <name>.etcd)"),
  "wal-dir": text(
    "separate directory for the write-ahead log, such as on a dedicated disk; an existing log is moved there and linked from the data directory, so copy that with cp -aL; after a second move, delete the old log yourself",
  ),
  "listen-peer-urls": urlList
    .default(["http://localhost:2380"])
    .describe("comma-separated URLs to listen on for other members"),
  "listen-client-urls": urlList
    .default(["http://localhost:2379"])
    .describe(
      "comma-separated URLs to listen on for clients; they serve gRPC, the JSON API, /health, /livez, /readyz, /version and /metrics",
    ),
  "listen-client-http-urls": urlList
    .default([])
    .describe("additional client URLs that serve everything except gRPC"),
  "advertise-client-urls": urlList
    .default(["http://localhost:2379"])
    .describe("client URLs to publish in the member list; required if --listen-client-urls is set"),
};

const CLUSTER_FLAGS = {
  "initial-advertise-peer-urls": urlList
    .default(["http://localhost:2380"])
    .describe("URLs that other members use to reach this member; the member ID is derived from them"),
  "initial-cluster": text("initial members, as <name>=<peer URL>,… (default: only this member)"),
  "initial-cluster-state": oneOf("new", "existing")
    .default("new")
    .describe('"new" to bootstrap a cluster, or "existing" to join one; ignored once the member has data'),
  "initial-cluster-token": goText
    .default("etcd-cluster")
    .describe("token that the cluster ID is derived from, to distinguish clusters that have the same URLs"),
  "force-new-cluster": flag(
    "start a one-member cluster from this member's data and remove all other members; use it to recover after a majority of the members have lost their data",
  ),
  "strict-reconfig-check": goBoolean
    .default(true)
    .describe("reject membership changes that would cause a loss of quorum"),
  "max-learners": goInteger(0, MAX_UINT32).default(1).describe("maximum number of learners in the cluster"),
  "heartbeat-interval": goInteger(0, MAX_UINT32, "ms")
    .default(100)
    .describe("Raft heartbeat interval in milliseconds"),
  "election-timeout": goInteger(0, MAX_UINT32, "ms")
    .default(1_000)
    .describe("Raft election timeout in milliseconds; at least 5 heartbeat intervals, and at most 50000"),
};

const STORAGE_FLAGS = {
  "quota-backend-bytes": goInteger(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER, "bytes")
    .default(0)
    .describe(
      "database size in bytes above which the store raises a NOSPACE alarm and rejects writes; 0 means 2 GiB, and a negative value disables the quota",
    ),
  "auto-compaction-mode": oneOf("periodic", "revision")
    .default("periodic")
    .describe(
      'unit of --auto-compaction-retention: "periodic" for time, or "revision" for a number of revisions',
    ),
  "auto-compaction-retention": goText
    .default("0")
    .describe(
      "how much history to keep: a duration such as 10m or a number of hours in periodic mode, or a number of revisions in revision mode; 0 disables automatic compaction",
    ),
  "snapshot-count": goInteger(0, Number.MAX_SAFE_INTEGER)
    .default(DEFAULT_SNAPSHOT_COUNT)
    .describe(
      "number of applied Raft entries to keep, so that a lagging member can catch up without a snapshot; 0 selects the default",
    ),
  "corrupt-check-time": duration(
    "4h",
    "interval at which the leader compares the members' data to detect corruption; a check takes seconds of CPU time per GiB; 0 disables it, which is etcd's default",
  ),
  "compact-hash-check-time": duration(
    "1m",
    "interval at which the leader compares the hashes that the members computed during compaction; requires --feature-gates CompactHashCheck=true",
  ),
  "feature-gates": text(
    "features to enable, as <name>=true,…; CompactHashCheck enables --compact-hash-check-time; InitialCorruptCheck makes a member compare its data with the other members at startup, and exit if it differs",
  ),
};

const REQUEST_FLAGS = {
  "max-txn-ops": goInteger(0, MAX_UINT32)
    .default(128)
    .describe("maximum number of operations in a transaction"),
  "max-request-bytes": goInteger(1, MAX_UINT32, "bytes")
    .default(1.5 * 1024 * 1024)
    .describe("maximum size of a request in bytes"),
  "max-concurrent-streams": goInteger(1, MAX_UINT32)
    .default(MAX_UINT32)
    .describe(
      "maximum number of concurrent streams per client connection; with --grpc-transport own, the default means 65536",
    ),
  "grpc-transport": oneOf("own", "grpc-js")
    .default("own")
    .describe(
      'gRPC server implementation: "own" for the built-in one, or "grpc-js" for the slower @grpc/grpc-js library (not an etcd flag)',
    ),
  "grpc-keepalive-interval": duration(
    "2h",
    "idle time after which the store pings a client connection; 0 disables pings",
  ),
  "grpc-keepalive-timeout": duration(
    "20s",
    "time to wait for the response to a ping before closing the connection",
  ),
  "watch-progress-notify-interval": duration(
    "10m",
    "interval between progress notifications for idle watches that request them; at least 100ms",
  ),
};

const MONITORING_FLAGS = {
  "listen-metrics-urls": urlList
    .default([])
    .describe("additional URLs that serve only /health, /livez, /readyz, /version and /metrics"),
  metrics: goText
    .default("basic")
    .describe(
      'level of detail of /metrics: "basic", or "extensive" to add the request duration of each gRPC method',
    ),
  "log-level": oneOf("debug", "info", "warn", "error", "panic", "fatal")
    .default("info")
    .describe(
      "minimum log level: debug, info, warn, error, panic or fatal; logs go to stderr, as text in a terminal and as JSON lines otherwise",
    ),
};

/**
 * The `logstore` flags that have an effect, with etcd's names and defaults. The config file uses the same names. The
 * environment variable for `--foo-bar` is `ETCD_FOO_BAR`.
 */
export const storeFlagsSchema = z.strictObject({
  ...MEMBER_FLAGS,
  ...CLUSTER_FLAGS,
  ...STORAGE_FLAGS,
  ...REQUEST_FLAGS,
  ...HTTP_FLAGS,
  ...CONSOLE_FLAGS,
  ...MONITORING_FLAGS,
  ...AUTH_FLAGS,
  ...CLIENT_TLS_FLAGS,
  ...PEER_TLS_FLAGS,
  ...SHARED_TLS_FLAGS,
  ...DISCOVERY_FLAGS,
});

/** The same flags, by their heading in the help. */
export const FLAG_GROUPS: Readonly<Record<string, Readonly<Record<string, z.ZodType>>>> = {
  Member: MEMBER_FLAGS,
  Cluster: CLUSTER_FLAGS,
  "Storage and corruption checks": STORAGE_FLAGS,
  "Client requests": REQUEST_FLAGS,
  "HTTP APIs": HTTP_FLAGS,
  "Web console": CONSOLE_FLAGS,
  "Metrics and logging": MONITORING_FLAGS,
  Authentication: AUTH_FLAGS,
  "TLS for clients": CLIENT_TLS_FLAGS,
  "TLS between members": PEER_TLS_FLAGS,
  "TLS for all connections": SHARED_TLS_FLAGS,
  Discovery: DISCOVERY_FLAGS,
};

export type StoreFlags = z.output<typeof storeFlagsSchema>;
export type StoreFlagName = keyof StoreFlags;

/** Flags that control the command itself rather than the store. */
export const COMMAND_FLAGS = {
  "config-file": {
    schema: goText,
    doc: "YAML file whose keys are flag names; if set, all other flags and ETCD_* variables are ignored",
  },
  version: { schema: goBoolean, doc: "print the version and exit" },
  help: { schema: goBoolean, doc: "print this help and exit" },
} as const;

import { z } from "zod";
import { goBoolean, goDuration, goInteger, goText } from "./flag-types.ts";

const INT32_MAX = 2 ** 31 - 1;
const UINT32_MAX = 2 ** 32 - 1;

// Defaults use command-line syntax, so that the help can print them.
const text = (value: string, doc: string) => goText.prefault(value).describe(doc);
const duration = (value: string, doc: string) =>
  goDuration
    .refine((ms) => ms >= 0 && ms <= INT32_MAX, "a duration from 0 to 596h")
    .prefault(value)
    .describe(doc);
const integer = (value: number, max: number, doc: string) =>
  goInteger(0, max).prefault(String(value)).describe(doc);
const onOff = (doc: string) => goBoolean.prefault(false).describe(doc);

const COMMON = {
  "listen-addr": text("127.0.0.1:23790", "host:port to listen on"),
  endpoints: text("127.0.0.1:2379", "comma-separated client addresses of the members"),
  "discovery-srv": text(
    "",
    "domain whose DNS SRV records list the members; takes precedence over --endpoints",
  ),
  "discovery-srv-name": text("", "SRV name suffix, for a domain with several clusters"),
  "insecure-discovery": onOff("also accept SRV records of members that do not use TLS"),
};

/** The flags of `logstore gateway start`, with etcd's names and defaults. */
export const gatewayFlagsSchema = z.strictObject({
  ...COMMON,
  "retry-delay": duration("1m0s", "how long to skip a member after a failed connection attempt"),
  "trusted-ca-file": text("", "CA bundle that verifies the members found with --discovery-srv"),
});

/** The flags of `logstore grpc-proxy start`, with etcd's names and defaults. */
export const grpcProxyFlagsSchema = z.strictObject({
  ...COMMON,
  "advertise-client-url": text(
    "127.0.0.1:23790",
    "address that this proxy reports in the member list and registers under --resolver-prefix; if empty, the member list shows the real members",
  ),
  "metrics-addr": text("", "additional URL that serves /health and /metrics"),
  namespace: text(
    "",
    "prefix to add to every key; not a security boundary, because leases, users and snapshots are shared",
  ),
  "resolver-prefix": text(
    "",
    "key prefix under which the proxies register themselves, as the user of --cert",
  ),
  "resolver-ttl": integer(0, INT32_MAX, "time to live of the registration, in seconds"),
  "endpoints-auto-sync-interval": duration(
    "0s",
    "interval at which the endpoints are refreshed from the member list; 0 disables refreshing",
  ),
  "dial-keepalive-time": duration("0s", "interval between health checks of the connected member; 0 means 2s"),
  "dial-keepalive-timeout": duration(
    "20s",
    "how long a member may be unresponsive before its pending requests fail",
  ),
  "max-send-bytes": integer(
    1_572_864,
    Number.MAX_SAFE_INTEGER,
    "maximum size of a request to a member, in bytes",
  ),
  "max-recv-bytes": integer(
    INT32_MAX,
    Number.MAX_SAFE_INTEGER,
    "maximum size of a response from a member, in bytes",
  ),
  "max-concurrent-streams": integer(
    UINT32_MAX,
    UINT32_MAX,
    "maximum number of concurrent streams per client connection",
  ),
  "grpc-keepalive-interval": duration(
    "2h0m0s",
    "idle time after which the proxy pings a client connection; 0 disables pings",
  ),
  "grpc-keepalive-timeout": duration(
    "20s",
    "time to wait for the response to a ping before closing the connection",
  ),
  cacert: text("", "CA bundle that verifies the members' certificates"),
  cert: text(
    "",
    "client certificate for connections to the members; it never authenticates the proxy's clients",
  ),
  key: text("", "private key for --cert"),
  "insecure-skip-tls-verify": onOff("do not verify the members' certificates (for testing only)"),
  "cert-file": text("", "server certificate for client connections"),
  "key-file": text("", "private key for --cert-file"),
  "trusted-ca-file": text(
    "",
    "CA bundle that verifies client certificates; if set, every client needs a certificate",
  ),
  "client-crl-file": text("", "certificate revocation list for client certificates"),
  "auto-tls": onOff("generate a self-signed certificate for client connections"),
  "self-signed-cert-validity": integer(
    1,
    1_000,
    "validity in years of the certificate that --auto-tls generates",
  ),
  "data-dir": text(
    "default.proxy",
    "directory for the certificate that --auto-tls generates; the proxy stores nothing else",
  ),
  "listen-cipher-suites": text("", "comma-separated TLS 1.2 cipher suites to allow for client connections"),
  "tls-min-version": text("TLS1.2", "minimum TLS version for client connections: TLS1.2 or TLS1.3"),
  "tls-max-version": text("", "maximum TLS version for client connections: TLS1.2 or TLS1.3"),
  "experimental-serializable-ordering": onOff(
    "ensure that a serializable read never returns an older revision than a previous read",
  ),
  "experimental-enable-grpc-logging": onOff("log the method and status of each request, but not its content"),
  debug: onOff("enable debug logging"),
  "experimental-leasing-prefix": text(
    "",
    "not supported: the proxy does not cache keys, and does not start if this is set",
  ),
  "enable-pprof": onOff("ignored: pprof is specific to Go"),
  "grpc-keepalive-min-time": duration("5s", "ignored: clients may ping at any rate"),
  "permit-without-stream": onOff("ignored: the proxy always checks the health of the connected member"),
});

export const GRPC_PROXY_FLAGS_WITHOUT_EFFECT = [
  "enable-pprof",
  "grpc-keepalive-min-time",
  "permit-without-stream",
] as const;

export type GatewayFlags = z.output<typeof gatewayFlagsSchema>;
export type GrpcProxyFlags = z.output<typeof grpcProxyFlagsSchema>;

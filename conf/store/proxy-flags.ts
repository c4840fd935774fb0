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
  "listen-addr": text("127.0.0.1:23790", "Host and port to listen on."),
  endpoints: text("127.0.0.1:2379", "Client addresses of the members, with commas."),
  "discovery-srv": text("", "Domain whose SRV records name the members. They count before --endpoints."),
  "discovery-srv-name": text("", "Suffix of the service's name in these records."),
  "insecure-discovery": onOff("Also take the records of members without TLS."),
};

/** The flags of `logstore gateway start`, with etcd's names and defaults. */
export const gatewayFlagsSchema = z.strictObject({
  ...COMMON,
  "retry-delay": duration("1m0s", "How long a member that took no connection is passed over."),
  "trusted-ca-file": text("", "Authorities that must have signed the members found by --discovery-srv."),
});

/** The flags of `logstore grpc-proxy start`, with etcd's names and defaults. */
export const grpcProxyFlagsSchema = z.strictObject({
  ...COMMON,
  "advertise-client-url": text(
    "127.0.0.1:23790",
    "Address of this proxy in the member list and in its registration. Empty: list the real members.",
  ),
  "metrics-addr": text("", "One more URL that serves /health and /metrics."),
  namespace: text("", "Prefix that is put before every key."),
  "resolver-prefix": text("", "Prefix of the keys under which the proxies register."),
  "resolver-ttl": integer(0, INT32_MAX, "Seconds for which a registration outlives its proxy."),
  "endpoints-auto-sync-interval": duration("0s", "How often the member list renews the endpoints. 0: never."),
  "dial-keepalive-time": duration("0s", "How often the member in use is checked. 0: every 2s."),
  "dial-keepalive-timeout": duration("20s", "How long a member may be silent before its calls are ended."),
  "max-send-bytes": integer(1_572_864, Number.MAX_SAFE_INTEGER, "Largest request that goes to a member."),
  "max-recv-bytes": integer(INT32_MAX, Number.MAX_SAFE_INTEGER, "Largest answer that goes to a client."),
  "max-concurrent-streams": integer(UINT32_MAX, UINT32_MAX, "Open streams of one client connection."),
  "grpc-keepalive-interval": duration(
    "2h0m0s",
    "How long a client may be silent before a ping. 0: no pings.",
  ),
  "grpc-keepalive-timeout": duration("20s", "How long a client may take to answer that ping."),
  cacert: text("", "Authorities that sign the members' certificates."),
  cert: text("", "Certificate that the proxy shows to members. It never logs a client in."),
  key: text("", "Key of --cert."),
  "insecure-skip-tls-verify": onOff("Take any certificate from a member. Only for tests."),
  "cert-file": text("", "Certificate that the proxy shows to clients."),
  "key-file": text("", "Key of --cert-file."),
  "trusted-ca-file": text("", "Clients must show a certificate that one of these authorities has signed."),
  "client-crl-file": text("", "Revoked certificates of clients."),
  "auto-tls": onOff("Serve clients with a self-signed certificate."),
  "self-signed-cert-validity": integer(1, 1_000, "Years for which that certificate is valid."),
  "data-dir": text("default.proxy", "Folder of that certificate. The proxy writes nothing else."),
  "listen-cipher-suites": text("", "Cipher suites of TLS 1.2 for clients, with commas."),
  "tls-min-version": text("TLS1.2", "Oldest version of TLS for clients: TLS1.2 or TLS1.3."),
  "tls-max-version": text("", "Newest version of TLS for clients."),
  "experimental-serializable-ordering": onOff(
    "A serializable read never gives an older revision than one before.",
  ),
  "experimental-enable-grpc-logging": onOff(
    "Log the method and the status of each call, without its content.",
  ),
  debug: onOff("Log at the level debug."),
  "experimental-leasing-prefix": text("", "Refused: the proxy keeps no cache of keys."),
  "enable-pprof": onOff("No effect: these profiles are those of Go."),
  "grpc-keepalive-min-time": duration("5s", "No effect: clients may ping as often as they like."),
  "permit-without-stream": onOff("No effect: the member in use is always checked."),
});

export const GRPC_PROXY_FLAGS_WITHOUT_EFFECT = [
  "enable-pprof",
  "grpc-keepalive-min-time",
  "permit-without-stream",
] as const;

export type GatewayFlags = z.output<typeof gatewayFlagsSchema>;
export type GrpcProxyFlags = z.output<typeof grpcProxyFlagsSchema>;

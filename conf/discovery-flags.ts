import { goBoolean, goDuration } from "./store/flag-types.ts";
import { text } from "./tls-flags.ts";

/** The flags of `logstore` by which the first members of a cluster find each other. They are a part of its schema (store-config.ts). */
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

/** In a config file the v3 flags also stand in the section `discovery-config`, under these paths. */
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

/** The values of the section, with their paths in it. `flag` is undefined for a key that is not known. */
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

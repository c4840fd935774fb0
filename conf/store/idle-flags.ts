import { isDeepStrictEqual } from "node:util";
import { parseFeatureGates } from "./feature-gates.ts";
import { type StoreFlagName, type StoreFlags, storeFlagsSchema } from "./flags.ts";

const OF_BOTH_SERVICES: readonly StoreFlagName[] = [
  "discovery-dial-timeout",
  "discovery-request-timeout",
  "discovery-insecure-skip-tls-verify",
  "discovery-cert",
  "discovery-key",
  "discovery-cacert",
];
const OF_V3: readonly StoreFlagName[] = [
  "discovery-keepalive-time",
  "discovery-keepalive-timeout",
  "discovery-insecure-transport",
  "discovery-user",
  "discovery-password",
];

/** The flags that the other flags leave without effect. Defaults don't count, because sample configs list them all. */
export function idleFlags(flags: StoreFlags): readonly StoreFlagName[] {
  const defaults = storeFlagsSchema.parse({});
  const isSet = (name: StoreFlagName) => !isDeepStrictEqual(flags[name], defaults[name]);
  const conditions: readonly (readonly [names: readonly StoreFlagName[], holds: boolean])[] = [
    // Not `console-require-secret`: the packages set it in advance, so that a console is never enabled without it.
    [["console-prefix"], isSet("listen-console-urls")],
    [["auto-compaction-mode"], isSet("auto-compaction-retention")],
    [["compact-hash-check-time"], parseFeatureGates(flags["feature-gates"]).CompactHashCheck],
    [["auth-token-ttl"], !flags["auth-token"].startsWith("jwt")],
    [["auto-tls"], !isSet("cert-file")],
    [["peer-auto-tls"], !isSet("peer-cert-file")],
    [["self-signed-cert-validity"], isSet("auto-tls") || isSet("peer-auto-tls")],
    [OF_BOTH_SERVICES, isSet("discovery-endpoints") || isSet("discovery")],
    [OF_V3, isSet("discovery-endpoints")],
    [["discovery-proxy"], isSet("discovery")],
    [["discovery-srv-name"], isSet("discovery-srv")],
  ];
  return conditions.flatMap(([names, holds]) => (holds ? [] : names.filter(isSet)));
}

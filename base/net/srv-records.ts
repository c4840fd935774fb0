// Service discovery through DNS SRV records (RFC 2782), with etcd's service names.

import dns from "node:dns";
import { errorMessage } from "../errors.ts";
import { type HostPort, hostPortText } from "./address.ts";

/** The timeout of the first query to a name server. Retries wait longer. */
const QUERY_TIMEOUT_MS = 2000;
const QUERY_TRIES_MAX = 2;

/**
 * Resolves a name such as `_etcd-client._tcp.example.com` to its servers, in order of preference and without trailing
 * dots. Rejects if there is no SRV record or DNS does not respond.
 */
export type ResolveSrv = (name: string) => Promise<readonly HostPort[]>;

/** Uses the system's name servers, or those set with `dns.setServers`. */
export const systemResolveSrv: ResolveSrv = async (name) => {
  const resolver = new dns.promises.Resolver({ timeout: QUERY_TIMEOUT_MS, tries: QUERY_TRIES_MAX });
  resolver.setServers(dns.getServers());
  const records = await resolver.resolveSrv(name);
  return records
    .toSorted((a, b) => a.priority - b.priority || b.weight - a.weight)
    .map((record) => ({ host: record.name.replace(/\.$/, ""), port: record.port }))
    .filter(({ host }) => host !== ""); // The target "." means that the service is not available.
};

export interface SrvQuery {
  readonly domain: string;
  /** An optional suffix that distinguishes clusters in one domain: `_etcd-client-ssl-NAME`. */
  readonly serviceName?: string | undefined;
  readonly resolve: ResolveSrv;
}

/** The name to query, such as `_etcd-server-ssl-blue._tcp.example.com`. */
export function srvName(
  service: "etcd-client" | "etcd-server",
  { scheme, domain, serviceName }: Omit<SrvQuery, "resolve"> & { readonly scheme: "http" | "https" },
): string {
  return `_${service}${scheme === "https" ? "-ssl" : ""}${serviceName ? `-${serviceName}` : ""}._tcp.${domain}`;
}

/**
 * The client URLs of a domain's cluster: `https://` for each `_etcd-client-ssl` record, then `http://` for each
 * `_etcd-client` record. Rejects only if both lookups fail.
 */
export async function clientEndpointsBySrv({ resolve, ...where }: SrvQuery): Promise<string[]> {
  const results = await Promise.allSettled(
    (["https", "http"] as const).map(async (scheme) => {
      const servers = await resolve(srvName("etcd-client", { ...where, scheme }));
      return servers.map((server) => `${scheme}://${hostPortText(server)}`);
    }),
  );
  const reasons = results.flatMap((result) =>
    result.status === "rejected" ? [errorMessage(result.reason)] : [],
  );
  if (reasons.length === results.length) throw new Error(`dns lookup errors: ${reasons.join(" and ")}`);
  return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
}

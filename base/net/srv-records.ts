// Finds servers by the SRV records of DNS (RFC 2782), under the names that etcd uses.

import dns from "node:dns";
import { errorMessage } from "../errors.ts";
import { type HostPort, hostPortText } from "./address.ts";

/** How long one name server may take for its first answer. Each further try waits longer. */
const QUERY_TIMEOUT_MS = 2000;
const QUERY_TRIES_MAX = 2;

/**
 * The servers that a name such as `_etcd-client._tcp.example.com` stands for, the preferred ones first. Hosts have no
 * dot at their end. It rejects if the name has no SRV record, or if DNS does not answer.
 */
export type ResolveSrv = (name: string) => Promise<readonly HostPort[]>;

/** Asks the name servers of this process: those of the system, or those that `dns.setServers` has set. */
export const systemResolveSrv: ResolveSrv = async (name) => {
  const resolver = new dns.promises.Resolver({ timeout: QUERY_TIMEOUT_MS, tries: QUERY_TRIES_MAX });
  resolver.setServers(dns.getServers());
  const records = await resolver.resolveSrv(name);
  return records
    .toSorted((a, b) => a.priority - b.priority || b.weight - a.weight)
    .map((record) => ({ host: record.name.replace(/\.$/, ""), port: record.port }))
    .filter(({ host }) => host !== ""); // The target "." says that nobody offers the service.
};

export interface SrvQuery {
  readonly domain: string;
  /** Tells clusters of one domain apart: `_etcd-client-ssl-NAME`. Empty or absent: no suffix. */
  readonly serviceName?: string | undefined;
  readonly resolve: ResolveSrv;
}

/** The name to ask for, such as `_etcd-server-ssl-blue._tcp.example.com`. */
export function srvName(
  service: "etcd-client" | "etcd-server",
  { scheme, domain, serviceName }: Omit<SrvQuery, "resolve"> & { readonly scheme: "http" | "https" },
): string {
  return `_${service}${scheme === "https" ? "-ssl" : ""}${serviceName ? `-${serviceName}` : ""}._tcp.${domain}`;
}

/**
 * The client URLs of a domain's cluster: `https://` for each record of `_etcd-client-ssl`, then `http://` for each of
 * `_etcd-client`. One of the two names is enough. It rejects, with both reasons, if both fail.
 */
export async function clientEndpointsBySrv({ resolve, ...where }: SrvQuery): Promise<string[]> {
  const answers = await Promise.allSettled(
    (["https", "http"] as const).map(async (scheme) => {
      const servers = await resolve(srvName("etcd-client", { ...where, scheme }));
      return servers.map((server) => `${scheme}://${hostPortText(server)}`);
    }),
  );
  const reasons = answers.flatMap((answer) =>
    answer.status === "rejected" ? [errorMessage(answer.reason)] : [],
  );
  if (reasons.length === answers.length) throw new Error(`dns lookup errors: ${reasons.join(" and ")}`);
  return answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
}

import dns from "node:dns";
import { CodedError, errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log/logger.ts";
import { hostPortText, isLoopback, splitHostPort } from "../../base/net/address.ts";
import { interfaces } from "../../base/net/network-interfaces.ts";
import { clientEndpointsBySrv } from "../../base/net/srv-records.ts";
import type { MemberSearch, ProxyAddress } from "../../conf/store/proxy-settings.ts";
import { type Endpoint, parseEndpoint } from "../client/endpoint.ts";
import { PROXY_LIMITS } from "./proxy-limits.ts";

/** A member's endpoint with its SRV priority and weight (RFC 2782). */
export interface Target extends Endpoint {
  /** Lower values are preferred. */
  readonly priority: number;
  readonly weight: number;
}

export interface FindOptions {
  readonly logger: Logger;
  /** Rejects if a member discovered through DNS can't be trusted. */
  readonly check?: ((target: Target) => Promise<void>) | undefined;
}

const ALL_ADDRESSES = ["", "0.0.0.0", "::"];

/** Returns the members from DNS SRV records, falling back to `--endpoints`. Throws CodedError. */
export async function findMembers(
  { endpoints, srv, address }: MemberSearch & { readonly address: ProxyAddress },
  options: FindOptions,
): Promise<readonly Target[]> {
  const found = srv === undefined ? [] : await discover(srv, options);
  if (srv !== undefined && found.length === 0)
    options.logger.warn({ endpoints }, "no usable member in the SRV records, falling back to --endpoints");
  const targets =
    found.length > 0 ? found : endpoints.map((text) => ({ ...parseEndpoint(text), priority: 0, weight: 0 }));
  if (targets.length === 0) throw new CodedError("EINVAL", "Cannot find a member: set --endpoints");
  for (const target of targets) {
    if (await isOwn(target, address))
      throw new CodedError(
        "EINVAL",
        `Cannot use endpoint ${target.text}: it is the proxy's own address (--listen-addr ${address.url})`,
      );
  }
  return targets;
}

async function discover(
  { domain, serviceName, takesPlain }: NonNullable<MemberSearch["srv"]>,
  { logger, check }: FindOptions,
): Promise<readonly Target[]> {
  const ranks = new Map<string, dns.SrvRecord>();
  const resolver = new dns.promises.Resolver({ timeout: PROXY_LIMITS.dialMs, tries: 2 });
  resolver.setServers(dns.getServers());
  // systemResolveSrv drops priority and weight, which the gateway needs.
  const resolve = async (name: string) =>
    (await resolver.resolveSrv(name)).flatMap((record) => {
      const hostPort = { host: record.name.replace(/\.$/, ""), port: record.port };
      ranks.set(hostPortText(hostPort), record);
      return hostPort.host === "" ? [] : [hostPort];
    });
  const urls = await clientEndpointsBySrv({ domain, serviceName, resolve }).catch((cause: unknown) => {
    throw new CodedError("EDNS", `Cannot use --discovery-srv ${domain}: ${errorMessage(cause)}`, { cause });
  });
  const trusted = urls.map(async (url) => {
    const endpoint = parseEndpoint(url);
    const { priority = 0, weight = 0 } = ranks.get(endpoint.address) ?? {};
    const target = { ...endpoint, priority, weight };
    if (takesPlain) return [target];
    try {
      if (!target.tls) throw new Error("it does not use TLS; set --insecure-discovery to accept it");
      await check?.(target);
      return [target];
    } catch (error) {
      logger.warn(
        { endpoint: target.text, reason: errorMessage(error) },
        "ignored a member from the SRV records",
      );
      return [];
    }
  });
  return (await Promise.all(trusted)).flat();
}

/** Whether an endpoint is the proxy's own address, which would cause an endless connection loop. */
export async function isOwn({ address }: Endpoint, own: ProxyAddress): Promise<boolean> {
  const { host, port } = splitHostPort(address);
  if (port !== own.port) return false;
  const addresses = await addressesOf(host);
  if (!ALL_ADDRESSES.includes(own.host)) {
    const owned = await addressesOf(own.host);
    return addresses.some((one) => owned.includes(one) || ALL_ADDRESSES.includes(one));
  }
  const localInterfaces = interfaces();
  return addresses.some(
    (one) =>
      isLoopback(one) || ALL_ADDRESSES.includes(one) || localInterfaces.some((card) => card.address === one),
  );
}

/** Returns no addresses on failure, because the name may resolve later. */
async function addressesOf(host: string): Promise<readonly string[]> {
  return (await dns.promises.lookup(host, { all: true }).catch(() => [])).map(({ address }) => address);
}

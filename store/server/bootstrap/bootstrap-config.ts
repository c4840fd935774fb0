import { lookup } from "node:dns/promises";
import type { StoreSettings } from "../../../conf/store/settings.ts";
import type { DiscoveryPorts } from "../../discovery/types.ts";
import { type BootstrapConfig, type BootstrapPlan, bootstrapPlan } from "../../membership/bootstrap-plan.ts";
import type { Lookup } from "../../membership/same-urls.ts";

/** The bootstrap configuration for a member without data. */
export function bootstrapConfig(settings: StoreSettings): BootstrapConfig {
  const { name, advertisePeerUrls, initialCluster, clusterToken, mayBootstrap, flags } = settings;
  return {
    name,
    advertisePeerUrls,
    // With discovery the flags list no members. The default would make a restarted member look like the only one.
    initialCluster: settings.discovery === undefined ? initialCluster : new Map(),
    clusterToken,
    isNew: mayBootstrap,
    learnersMax: flags["max-learners"],
  };
}

/**
 * Decides how the member starts. Discovery is loaded and run only if it has no data. Throws CodedError EBOOTSTRAP or
 * EDISCOVERY, or the signal's reason.
 */
export async function memberPlan(
  settings: StoreSettings,
  hasData: boolean,
  given: Omit<DiscoveryPorts, "lookup"> & Partial<Pick<DiscoveryPorts, "lookup">>,
): Promise<BootstrapPlan> {
  const ports = { lookup: lookUp, ...given };
  const { discovery, peerTls } = settings;
  const config = bootstrapConfig(settings);
  if (discovery === undefined) return bootstrapPlan(config, hasData, ports);
  if (hasData) {
    ports.logger.info("discovery is not asked, because this member has data");
    return bootstrapPlan(config, hasData, ports);
  }
  const { discover } = await import("../../discovery/discover.ts");
  return bootstrapPlan(await discover({ discovery, config, peerTls }, ports), hasData, ports);
}

/** Resolves a host name to its first address with the system resolver. */
export const lookUp: Lookup = async (host, { signal }) => {
  const { address } = await lookup(host);
  signal.throwIfAborted();
  return address;
};

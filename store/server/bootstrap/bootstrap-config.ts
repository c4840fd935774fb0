import { lookup } from "node:dns/promises";
import type { StoreSettings } from "../../../conf/store/settings.ts";
import type { DiscoveryDeps } from "../../discovery/types.ts";
import { type BootstrapConfig, type BootstrapPlan, bootstrapPlan } from "../../membership/bootstrap.ts";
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
  given: Omit<DiscoveryDeps, "lookup"> & Partial<Pick<DiscoveryDeps, "lookup">>,
): Promise<BootstrapPlan> {
  const deps = { lookup: lookUp, ...given };
  const { discovery, peerTls } = settings;
  const config = bootstrapConfig(settings);
  if (discovery === undefined) return bootstrapPlan(config, hasData, deps);
  if (hasData) {
    deps.logger.info("skipping discovery because this member already has data");
    return bootstrapPlan(config, hasData, deps);
  }
  const { discover } = await import("../../discovery/discover.ts");
  return bootstrapPlan(await discover({ discovery, config, peerTls }, deps), hasData, deps);
}

/** Resolves a host name to its first address with the system resolver. */
const lookUp: Lookup = async (host, { signal }) => {
  const { address } = await lookup(host);
  signal.throwIfAborted();
  return address;
};

import { systemResolveSrv } from "../../base/net/srv-records.ts";
import type { TlsSettings } from "../../base/net/tls-settings.ts";
import { UsageError } from "../../conf/store/command-line.ts";
import type { Discovery, SrvDiscovery, V2Discovery, V3Discovery } from "../../conf/store/discovery.ts";
import { parseInitialCluster } from "../../conf/store/initial-cluster.ts";
import type { BootstrapConfig, InitialCluster } from "../membership/bootstrap.ts";
import { memberId } from "../membership/member-id.ts";
import { idText } from "../raft/id-text.ts";
import { discoveryError, retryUntilReachable } from "./errors.ts";
import { rendezvous } from "./rendezvous.ts";
import { membersBySrv } from "./srv-members.ts";
import type { DiscoveryDeps, Registry } from "./types.ts";

/** Timeout for checking whether another member is up. */
const PROBE_TIMEOUT_MS = 2_000;

export interface DiscoveryOptions {
  readonly discovery: Discovery;
  readonly config: BootstrapConfig;
  readonly peerTls: TlsSettings | undefined;
}

/**
 * Discovers the other members and returns the equivalent of --initial-cluster, waiting as long as necessary. Throws
 * CodedError, or the signal's reason.
 */
export async function discover(options: DiscoveryOptions, deps: DiscoveryDeps): Promise<BootstrapConfig> {
  const { discovery, config } = options;
  const found =
    discovery.kind === "srv"
      ? await byDns(discovery, options, deps)
      : await byRegistry(discovery, config, deps);
  deps.logger.info({ peerUrls: [...found.initialCluster.values()].flat() }, "discovered the initial members");
  return found;
}

/**
 * SRV records have no member names, so every member, including this one, is named by its URL until it publishes its
 * name. That way all members start with the same log.
 */
async function byDns(
  discovery: SrvDiscovery,
  { config, peerTls }: DiscoveryOptions,
  deps: DiscoveryDeps,
): Promise<BootstrapConfig> {
  const staysInDomain = peerTls?.ca === undefined && peerTls?.selfSigned === undefined;
  const query = { ...discovery, staysInDomain, resolve: systemResolveSrv };
  const { urls, own } = await retryUntilReachable(() => membersBySrv(query, config, deps), deps);
  return {
    ...config,
    name: own,
    advertisePeerUrls: [own],
    initialCluster: new Map(urls.map((url) => [url, [url]])),
  };
}

async function byRegistry(
  discovery: V3Discovery | V2Discovery,
  config: BootstrapConfig,
  deps: DiscoveryDeps,
): Promise<BootstrapConfig> {
  const { name, advertisePeerUrls } = config;
  if (!config.isNew) {
    throw discoveryError(
      'discovery URL should not be set when joining existing initial cluster: use the --initial-cluster value that "logctl member add" printed',
    );
  }
  // Other members couldn't parse such a registration, but it would still occupy a slot.
  if (/[=,]|^\s/.test(name))
    throw discoveryError(
      `Cannot register --name "${name}": the name must not contain "=" or ",", or start with whitespace`,
    );
  const id = idText(memberId(advertisePeerUrls, discovery.token));
  const text = advertisePeerUrls.map((url) => `${name}=${url}`).join(",");
  using registry = await openRegistry(discovery);
  const result = await rendezvous(registry, { id, text }, deps);
  const initialCluster = readMembers(result.initialCluster, registry);
  const others = [...initialCluster].flatMap(([member, urls]) => (member === name ? [] : urls));
  // etcd's v2 discovery rejects any repeated registration. We allow it if a running member can tell whether this one
  // has started before.
  if (discovery.kind === "v2" && result.wasComplete && !(await isAnyUp(others, deps))) {
    throw discoveryError(
      `Cannot join the cluster at ${registry.location}: discovery: found duplicate id: "${name}" is already registered, but has no data. ` +
        "Check --data-dir, start the other members first, or use a new token for a new cluster",
    );
  }
  return { ...config, initialCluster, clusterToken: discovery.token };
}

async function openRegistry(discovery: V3Discovery | V2Discovery): Promise<Registry> {
  if (discovery.kind === "v3") return (await import("./v3-registry.ts")).openV3Registry(discovery);
  return (await import("./v2-registry.ts")).openV2Registry(discovery);
}

function readMembers(text: string, { location }: Registry): InitialCluster {
  try {
    return parseInitialCluster(text);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw discoveryError(
      `Cannot join the cluster at ${location}: discovery: invalid peer URL: ${error.message}`,
      error,
    );
  }
}

async function isAnyUp(
  peerUrls: readonly string[],
  { fetchMembers, signal }: DiscoveryDeps,
): Promise<boolean> {
  const responses = await Promise.allSettled(
    peerUrls.map((url) => fetchMembers(url, { timeoutMs: PROBE_TIMEOUT_MS, signal })),
  );
  signal.throwIfAborted();
  return responses.some(({ status }) => status === "fulfilled");
}

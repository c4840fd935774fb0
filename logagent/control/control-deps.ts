import type { Clock } from "../../base/async/clock.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import { hostKeys, prefixOfTemplate } from "../../conf/fleet/keys.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { FollowedHost } from "./config/host-follower.ts";
import type { Machine } from "./identity/machine.ts";

/** What the config watch and the identity depend on. All of it is injected, so that tests can simulate a fleet. */
export interface ControlDeps {
  readonly config: Pick<
    AgentConfig,
    "ip" | "groups" | "dataDir" | "allow" | "variables" | "machineName" | "collect" | "collectFile"
  > & {
    readonly store: Pick<AgentConfig["store"], "endpoints" | "key" | "statusKey" | "leaseSeconds"> &
      Partial<Pick<AgentConfig["store"], "login">>;
  } & Partial<Pick<AgentConfig, "cloud" | "cloudVariables" | "kubernetes">>;
  readonly store: Pick<
    StoreClient,
    "get" | "range" | "txn" | "watch" | "leaseGrant" | "leaseKeepAlive" | "leaseRevoke" | "leaseTimeToLive"
  >;
  readonly machine: Machine;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** The keys and groups that the agent would follow under this identity. */
export function hostOf(ip: string, { config: { store, groups } }: Pick<ControlDeps, "config">): FollowedHost {
  const prefix = prefixOfTemplate(store.key);
  const keys = hostKeys(prefix ?? "", ip, store.key.replace("%s", ip));
  return {
    ip,
    keys,
    groups,
    hasFleet: prefix !== undefined,
    ...(store.login?.url !== undefined && { hasIssuedLogin: true }),
  };
}

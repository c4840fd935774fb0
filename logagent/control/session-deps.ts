import type { Clock } from "../../base/async/clock.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import type { AgentStatus } from "../../conf/diagnostics/agent-status.ts";
import { type HostKeys, hostKeys, prefixOfTemplate } from "../../conf/fleet/keys.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { KeyValue } from "../../store/client/types.ts";
import type { Sender } from "../inputs/task.ts";
import type { SinkControls } from "../runtime/sink-runtimes.ts";

import { dataPath } from "../state/data-files.ts";
import { readLists } from "./config/entry-checks.ts";
import type { FollowedHost } from "./config/host-follower.ts";
import { lastGoodFile } from "./config/last-good.ts";
import type { NodeLabels } from "./config/node-labels.ts";
import type { RemoteConfigDeps } from "./config/remote-config.ts";
import type { Machine } from "./identity/machine.ts";
import type { QueryHandler } from "./queries/responder.ts";

/** Everything a fleet member depends on. All of it is injected, so that tests can simulate a fleet. */
export interface SessionDeps extends SinkControls {
  readonly config: Pick<
    AgentConfig,
    "ip" | "groups" | "dataDir" | "allow" | "variables" | "machineName" | "collect" | "collectFile"
  > & {
    readonly store: Pick<AgentConfig["store"], "endpoints" | "key" | "statusKey" | "leaseSeconds"> &
      Partial<Pick<AgentConfig["store"], "login">>;
  } & Partial<Pick<AgentConfig, "cloud" | "cloudVariables" | "kubernetes">>;
  /** `ConfigWatcher` adds this for `cloud.source: kubernetes`. */
  readonly nodeLabels?: NodeLabels | undefined;
  readonly store: Pick<
    StoreClient,
    "get" | "range" | "txn" | "watch" | "leaseGrant" | "leaseKeepAlive" | "leaseRevoke" | "leaseTimeToLive"
  >;
  readonly machine: Machine;
  readonly buildStatus: () => AgentStatus;
  /** Creates the query handler for an identity. If absent, queries are ignored. */
  readonly queryHandlerFor?: (ip: string) => QueryHandler;
  /** Creates what runs an identity's replays, until the signal is aborted. If absent, they are ignored. */
  readonly replaysFor?: (keys: HostKeys, signal: AbortSignal) => Promise<ReplayRunner>;
  /** Gets the host's keys after each read that includes its queries. */
  readonly onHostKeys?: (host: HostKeys, keys: ReadonlyMap<string, KeyValue>) => void;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface ReplayRunner {
  /** Takes the host's current keys. */
  update(keys: ReadonlyMap<string, KeyValue>): void;
  /** Resolves when no replay is running. */
  settled(): Promise<void>;
}

/** What a session needs to validate, apply and save its collect config, wherever that comes from. */
export function configDeps(
  sender: Sender,
  deps: SessionDeps,
): Pick<RemoteConfigDeps, "host" | "parse" | "lastGood" | "apply" | "clock" | "log"> {
  const { config, supervisor, nodeLabels, disk, clock, log } = deps;
  const { ip } = sender;
  let isReady = false;
  let isHeldBack = false;
  return {
    host: hostOf(ip, deps),
    parse: (lists, isLastGood) => {
      isHeldBack = nodeLabels?.holdsBack(lists) === true;
      return readLists(lists, config, { ip, isLastGood });
    },
    lastGood: lastGoodFile(disk, dataPath(config.dataDir, "lastGood")),
    apply: (entries, revision) => {
      if (isHeldBack) return;
      supervisor.apply(entries, sender);
      if (!isReady) log.info({ ip, revision, entries: entries.length }, "agent is ready");
      isReady = true;
    },
    clock,
    log,
  };
}

/** The keys and groups that the agent would follow under this identity. */
export function hostOf(ip: string, { config: { store, groups } }: Pick<SessionDeps, "config">): FollowedHost {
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

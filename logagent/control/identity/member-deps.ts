import type { Clock } from "../../../base/async/clock.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { hostKeys, prefixOfTemplate } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { Supervisor } from "../../runtime/supervisor.ts";
import type { CheckpointStore } from "../../state/checkpoints/checkpoint-store.ts";
import type { FollowedHost } from "../config/host-follower.ts";
import type { AnswerOf } from "../queries/answerer.ts";
import type { Machine } from "./machine.ts";

/** The world of an agent as a member of its fleet. All of it is ports, so that a fleet can be simulated. */
export interface MemberDeps {
  readonly config: Pick<AgentConfig, "ip" | "groups" | "dataDir" | "allow" | "variables"> & {
    readonly store: Pick<AgentConfig["store"], "endpoints" | "key" | "statusKey" | "leaseSeconds">;
  };
  readonly store: Pick<
    StoreClient,
    "get" | "range" | "txn" | "watch" | "leaseGrant" | "leaseKeepAlive" | "leaseRevoke" | "leaseTimeToLive"
  >;
  readonly machine: Machine;
  readonly supervisor: Pick<Supervisor, "apply" | "stopAll" | "renewIds" | "settled">;
  readonly checkpoints: Pick<CheckpointStore, "renewIds" | "persisted" | "failure">;
  /** The agent's status as of now. */
  readonly buildStatus: () => AgentStatus;
  /** How the agent answers `logctl plan` under an identity. Absent: it does not. */
  readonly answersAs?: (ip: string) => AnswerOf;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** The agent as it would follow its config under this identity. */
export function hostOf(ip: string, { config: { store, groups } }: Pick<MemberDeps, "config">): FollowedHost {
  const prefix = prefixOfTemplate(store.key);
  const keys = hostKeys(prefix ?? "", ip, store.key.replace("%s", ip));
  return { ip, keys, groups, hasFleet: prefix !== undefined };
}

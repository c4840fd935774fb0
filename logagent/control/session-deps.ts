import type { AgentStatus } from "../../conf/diagnostics/agent-status.ts";
import type { HostKeys } from "../../conf/fleet/keys.ts";
import type { KeyValue } from "../../store/client/types.ts";
import type { Sender, TaskCounts } from "../inputs/task.ts";
import type { SinkControls } from "../runtime/sink-runtimes.ts";
import { dataPath } from "../state/data-files.ts";
import { readLists } from "./config/entry-checks.ts";
import { lastGoodFile } from "./config/last-good.ts";
import type { NodeLabels } from "./config/node-labels.ts";
import type { RemoteConfigDeps } from "./config/remote-config.ts";
import { type ControlDeps, hostOf } from "./control-deps.ts";
import type { QueryHandler } from "./queries/responder.ts";

export interface SessionDeps extends ControlDeps, SessionHandlers {
  /** For `cloud.source: kubernetes`. */
  readonly nodeLabels?: NodeLabels | undefined;
}

/** The parts of the agent that a session calls. Each valid config goes to `supervisor`. */
export interface SessionHandlers extends SinkControls {
  readonly buildStatus: () => AgentStatus;
  /** The counts that the status leaves out. After a drain, that is all of them. */
  readonly countsWithoutTask: () => TaskCounts;
  /** Creates the query handler for an identity. If absent, queries are ignored. */
  readonly queryHandlerFor?: (ip: string) => QueryHandler;
  /** Creates what runs an identity's replays, until the signal is aborted. If absent, they are ignored. */
  readonly replaysFor?: (keys: HostKeys, signal: AbortSignal) => Promise<ReplayRunner>;
  /** Gets the host's keys after each read that includes its queries. */
  readonly onHostKeys?: (host: HostKeys, keys: ReadonlyMap<string, KeyValue>) => void;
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

import type { Clock, Later } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { StateMachine } from "../apply/types.ts";
import type { PeerTransport } from "../peer/transport.ts";
import type { RaftCore } from "../raft/types.ts";
import type { Wal, WalIdentity } from "../wal/wal.ts";
import type { ReplicaLimits } from "./replica-limits.ts";
import type { SnapshotStore } from "./snapshot-exchange.ts";

/** The part of the state machine that the loop uses. */
export type ReplicaState = Pick<
  StateMachine,
  "appliedIndex" | "appliedTerm" | "flushedIndex" | "confState" | "apply" | "compactStep" | "flush"
>;

export interface ReadyLoopOptions<State extends ReplicaState> {
  readonly core: RaftCore;
  readonly wal: Pick<Wal, "append" | "purge" | "reset" | "close">;
  readonly state: State;
  readonly snapshots: SnapshotStore;
  readonly transport: PeerTransport;
  readonly identity: WalIdentity;
  readonly clock: Clock;
  readonly later: Later;
  readonly logger: Logger;
  readonly limits: ReplicaLimits;
  /** Called when the configuration or the membership may have changed. */
  readonly onMembers: () => void;
  /** Called once on an unrecoverable error, such as a failed write or sync. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

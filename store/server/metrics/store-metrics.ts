import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from "prom-client";
import type { Clock } from "../../../base/async/clock.ts";
import type { Backend } from "../../backend/backend.ts";
import { idText } from "../../raft/id-text.ts";
import { NONE } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import type { LoopDelay } from "../../replica/ticker.ts";
import type { WatchHub } from "../../watch/types.ts";
import { ETCD_API_VERSION, ETCD_MINOR_VERSION } from "../version.ts";
import { CallMetrics } from "./call-metrics.ts";
import { measureCommits } from "./measured-disk.ts";
import { type MeasuredTransport, registerPeerMetrics } from "./peer-metrics.ts";
import { sampleRoundTrips } from "./round-trips.ts";

/** Results of the health probes. */
class HealthMetrics {
  readonly #successes: Counter;
  readonly #failures: Counter;
  readonly #lastResults: Gauge<"type" | "name">;
  readonly #results: Counter<"type" | "name" | "status">;

  constructor(registry: Registry) {
    const registers = [registry];
    this.#successes = new Counter({
      name: "etcd_server_health_success",
      help: "Requests to /health that reported a healthy member.",
      registers,
    });
    this.#failures = new Counter({
      name: "etcd_server_health_failures",
      help: "Requests to /health that reported an unhealthy member.",
      registers,
    });
    this.#lastResults = new Gauge({
      name: "etcd_server_healthcheck",
      help: "1 if the last run of this /livez or /readyz check passed, otherwise 0.",
      labelNames: ["type", "name"],
      registers,
    });
    this.#results = new Counter({
      name: "etcd_server_healthchecks_total",
      help: "Runs of the /livez and /readyz checks, by result.",
      labelNames: ["type", "name", "status"],
      registers,
    });
  }

  countHealthResponse(isHealthy: boolean): void {
    (isHealthy ? this.#successes : this.#failures).inc();
  }

  /** `type` is "livez" or "readyz". */
  countCheck(check: { readonly type: string; readonly name: string }, hasPassed: boolean): void {
    this.#lastResults.set(check, hasPassed ? 1 : 0);
    this.#results.inc({ ...check, status: hasPassed ? "success" : "error" });
  }
}

/** etcd's buckets: 1 ms, doubling. */
const DISK_BUCKETS_SECONDS = Array.from({ length: 14 }, (_, power) => 0.001 * 2 ** power);

const UNCOUNTED_SYNCS_MAX = 256;

/** The member's Prometheus metrics: etcd's names, plus Node's defaults such as event loop lag. */
export class StoreMetrics {
  readonly registry = new Registry();
  readonly calls = new CallMetrics(this.registry);
  readonly health = new HealthMetrics(this.registry);
  readonly #proposalsFailed: Counter;
  readonly #leaderChanges: Counter;
  readonly #walSyncs: Histogram;
  readonly #syncSeconds: number[] = [];

  constructor() {
    const registers = [this.registry];
    this.#proposalsFailed = new Counter({
      name: "etcd_server_proposals_failed_total",
      help: "Proposals that ended without a result.",
      registers,
    });
    this.#leaderChanges = new Counter({
      name: "etcd_server_leader_changes_seen_total",
      help: "Leader changes seen by this member.",
      registers,
    });
    this.#walSyncs = new Histogram({
      name: "etcd_disk_wal_fsync_duration_seconds",
      help: "Duration of write-ahead log fsync calls. A slow disk shows here first.",
      buckets: DISK_BUCKETS_SECONDS,
      collect: () => this.#countSyncs(),
      registers,
    });
    const version = this.#gauge(
      "etcd_server_version",
      "Always 1. The label gives the etcd version that this member reports.",
      "server_version",
    );
    version.set({ server_version: ETCD_API_VERSION }, 1);
    const cluster = this.#gauge(
      "etcd_cluster_version",
      "Always 1. The label gives the cluster version.",
      "cluster_version",
    );
    cluster.set({ cluster_version: ETCD_MINOR_VERSION }, 1);
    collectDefaultMetrics({ register: this.registry });
  }

  proposalFailed(): void {
    this.#proposalsFailed.inc();
  }

  walSynced(seconds: number): void {
    // Batched, to keep the histogram update off the write path.
    if (this.#syncSeconds.push(seconds) === UNCOUNTED_SYNCS_MAX) this.#countSyncs();
  }

  /** Measures backend commits and peer round trips. Resolves when the signal aborts. */
  async measure(
    member: { readonly backend: Pick<Backend, "commit">; readonly transport: MeasuredTransport },
    { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  ): Promise<void> {
    const commits = new Histogram({
      name: "etcd_disk_backend_commit_duration_seconds",
      help: "Duration of backend commits. They run in the background, so writes do not wait for them.",
      buckets: DISK_BUCKETS_SECONDS,
      registers: [this.registry],
    });
    measureCommits(member.backend, { clock, onCommit: (seconds) => commits.observe(seconds) });
    await sampleRoundTrips(this.registry, { transport: member.transport, clock, signal });
  }

  /** Registers the gauges that are read at scrape time. */
  observe(member: {
    readonly replica: Replica;
    readonly watchHub: WatchHub;
    readonly pendingProposals: () => number;
    readonly countKeys: () => Promise<number | undefined>;
    readonly countAbandonedRollouts: () => Promise<number | undefined>;
    readonly transport: MeasuredTransport;
    readonly loopDelay: LoopDelay;
  }): void {
    const { replica, watchHub, loopDelay } = member;
    const { state } = replica;
    registerPeerMetrics(this.registry, { memberId: replica.memberId, transport: member.transport });
    const id = this.#gauge("etcd_server_id", "Always 1. The label gives this member's ID.", "server_id");
    id.set({ server_id: idText(replica.memberId) }, 1);
    this.#countLeaders(replica);
    this.#read("etcd_server_has_leader", "1 if this member knows a leader, otherwise 0.", () =>
      replica.status.leader === NONE ? 0 : 1,
    );
    this.#read("etcd_server_is_leader", "1 if this member is the leader, otherwise 0.", () =>
      replica.status.role === "leader" ? 1 : 0,
    );
    this.#read("etcd_server_is_learner", "1 if this member is a learner (non-voting), otherwise 0.", () =>
      replica.status.isLearner ? 1 : 0,
    );
    this.#read(
      "logstore_raft_term",
      "Current Raft term. Steady growth means repeated elections.",
      () => replica.status.term,
    );
    this.#read(
      "logstore_raft_last_index",
      "Index of the last entry in this member's Raft log. A follower that stays below the leader's value is lagging.",
      () => replica.status.lastIndex,
    );
    this.#read(
      "logstore_loop_delay_seconds",
      "Event loop delay at the last Raft tick.",
      () => loopDelay.lastMs / 1_000,
    );
    this.#read(
      "logstore_loop_delay_max_seconds",
      "Longest event loop delay since the last scrape by any client. Values near the election timeout cause leader elections.",
      () => {
        return loopDelay.takeMaxMs() / 1_000;
      },
    );
    this.#read(
      "etcd_server_proposals_committed_total",
      "Index of the last committed Raft entry.",
      () => replica.status.commit,
    );
    this.#read(
      "etcd_server_proposals_applied_total",
      "Index of the last applied Raft entry. If it is far below the committed index, the member is overloaded.",
      () => state.appliedIndex,
    );
    this.#read("etcd_server_proposals_pending", "Proposals waiting for a result.", member.pendingProposals);
    this.#read("etcd_server_quota_backend_bytes", "Backend storage quota.", () => state.size().quotaBytes);
    this.#read(
      "etcd_mvcc_db_total_size_in_bytes",
      "Size of the backend database, including free space.",
      () => state.size().totalBytes,
    );
    this.#read(
      "etcd_mvcc_db_total_size_in_use_in_bytes",
      "Space in use in the backend database. The quota applies to this value.",
      () => state.size().inUseBytes,
    );
    this.#read(
      "etcd_debugging_mvcc_current_revision",
      "Current revision of the store.",
      () => state.revision,
    );
    this.#read(
      "etcd_debugging_mvcc_compact_revision",
      "Revision of the last compaction.",
      () => state.compactRevision,
    );
    this.#read(
      "etcd_debugging_mvcc_keys_total",
      "Number of keys. Omitted while a snapshot is being installed, or if the store is corrupt.",
      member.countKeys,
    );
    this.#read(
      "logstore_abandoned_rollouts",
      "Running rollouts that no process drives, so that nothing checks their gates.",
      member.countAbandonedRollouts,
    );
    this.#read("etcd_debugging_mvcc_watcher_total", "Number of watchers.", () => {
      const { synced, unsynced, slow } = watchHub.counts;
      return synced + unsynced + slow;
    });
    this.#read(
      "etcd_debugging_mvcc_slow_watcher_total",
      "Number of watchers that lag behind the current revision.",
      () => {
        const { unsynced, slow } = watchHub.counts;
        return unsynced + slow;
      },
    );
  }

  #countSyncs(): void {
    for (const seconds of this.#syncSeconds.splice(0)) this.#walSyncs.observe(seconds);
  }

  /** Counts each new leader, including the same one after a leaderless period, as etcd does. */
  #countLeaders(replica: Replica): void {
    let last = 0n;
    const see = ({ leader }: { readonly leader: bigint }) => {
      if (leader !== NONE && leader !== last) this.#leaderChanges.inc();
      last = leader;
    };
    see(replica.status);
    replica.onLeadership(see);
  }

  /** Registers a gauge that is omitted from a scrape when `read` returns undefined. */
  #read(name: string, help: string, read: () => number | undefined | Promise<number | undefined>): void {
    new Gauge({
      name,
      help,
      registers: [this.registry],
      async collect() {
        const value = await read();
        if (value === undefined) this.remove();
        else this.set(value);
      },
    });
  }

  #gauge<Label extends string>(name: string, help: string, label: Label): Gauge<Label> {
    return new Gauge({ name, help, labelNames: [label], registers: [this.registry] });
  }
}

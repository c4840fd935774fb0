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
      help: "Answers of /health that said true.",
      registers,
    });
    this.#failures = new Counter({
      name: "etcd_server_health_failures",
      help: "Answers of /health that said false.",
      registers,
    });
    this.#lastResults = new Gauge({
      name: "etcd_server_healthcheck",
      help: "Whether a check of /livez or /readyz passed the last time.",
      labelNames: ["type", "name"],
      registers,
    });
    this.#results = new Counter({
      name: "etcd_server_healthchecks_total",
      help: "Checks of /livez and /readyz, by result.",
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
      help: "Proposals that were not answered with an outcome.",
      registers,
    });
    this.#leaderChanges = new Counter({
      name: "etcd_server_leader_changes_seen_total",
      help: "Changes of leader that this member has seen.",
      registers,
    });
    this.#walSyncs = new Histogram({
      name: "etcd_disk_wal_fsync_duration_seconds",
      help: "Duration of the write-ahead log's fsyncs.",
      buckets: DISK_BUCKETS_SECONDS,
      collect: () => this.#countSyncs(),
      registers,
    });
    const version = this.#gauge(
      "etcd_server_version",
      "Version that this member answers as.",
      "server_version",
    );
    version.set({ server_version: ETCD_API_VERSION }, 1);
    const cluster = this.#gauge("etcd_cluster_version", "Version of the cluster.", "cluster_version");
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
      help: "Duration of the backend's commits.",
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
    readonly transport: MeasuredTransport;
    readonly loopDelay: LoopDelay;
  }): void {
    const { replica, watchHub, loopDelay } = member;
    const { state } = replica;
    registerPeerMetrics(this.registry, { memberId: replica.memberId, transport: member.transport });
    const id = this.#gauge("etcd_server_id", "This member's id.", "server_id");
    id.set({ server_id: idText(replica.memberId) }, 1);
    this.#countLeaders(replica);
    this.#read("etcd_server_has_leader", "Whether a leader is known.", () =>
      replica.status.leader === NONE ? 0 : 1,
    );
    this.#read("etcd_server_is_leader", "Whether this member leads.", () =>
      replica.status.role === "leader" ? 1 : 0,
    );
    this.#read("etcd_server_is_learner", "Whether this member is a learner.", () =>
      replica.status.isLearner ? 1 : 0,
    );
    this.#read("logstore_raft_term", "The term this member is in.", () => replica.status.term);
    this.#read("logstore_raft_last_index", "Index of the log's end.", () => replica.status.lastIndex);
    this.#read("logstore_loop_delay_seconds", "How late the last tick was.", () => loopDelay.lastMs / 1_000);
    this.#read("logstore_loop_delay_max_seconds", "How late one was since the last scrape.", () => {
      return loopDelay.takeMaxMs() / 1_000;
    });
    this.#read("etcd_server_proposals_committed_total", "Index committed.", () => replica.status.commit);
    this.#read("etcd_server_proposals_applied_total", "Index applied.", () => state.appliedIndex);
    this.#read("etcd_server_proposals_pending", "Proposals that wait.", member.pendingProposals);
    this.#read("etcd_server_quota_backend_bytes", "Quota of the backend.", () => state.size().quotaBytes);
    this.#read("etcd_mvcc_db_total_size_in_bytes", "Size of the backend.", () => state.size().totalBytes);
    this.#read("etcd_mvcc_db_total_size_in_use_in_bytes", "The part in use.", () => state.size().inUseBytes);
    this.#read("etcd_debugging_mvcc_current_revision", "The store's revision.", () => state.revision);
    this.#read("etcd_debugging_mvcc_compact_revision", "Last compacted.", () => state.compactRevision);
    this.#read("etcd_debugging_mvcc_keys_total", "Keys.", member.countKeys);
    this.#read("etcd_debugging_mvcc_watcher_total", "Watchers.", () => {
      const { synced, unsynced, slow } = watchHub.counts;
      return synced + unsynced + slow;
    });
    this.#read("etcd_debugging_mvcc_slow_watcher_total", "Watchers that are behind.", () => {
      const { unsynced, slow } = watchHub.counts;
      return unsynced + slow;
    });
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

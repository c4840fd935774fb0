import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { AutoCompaction } from "../../../conf/store/settings.ts";
import { StoreError } from "../../proto/errors.ts";
import { CompactionRequest } from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Proposals } from "../rpc/proposals.ts";

const HOUR_MS = 3_600_000;
/** Revision samples per compaction period (etcd v3compactor/periodic.go). */
const SAMPLES = 10;
/** Check interval in revision mode (etcd v3compactor/revision.go). */
const REVISION_INTERVAL_MS = 300_000;

/** Runs auto-compaction on the leader until the signal aborts. A failure is retried at the next interval. */
export async function runAutoCompaction(options: {
  readonly policy: AutoCompactionPolicy;
  readonly replica: Replica;
  readonly proposals: Proposals;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}): Promise<void> {
  const { policy, replica, clock, logger, signal } = options;
  for (;;) {
    policy.sample(replica.state.revision);
    await sleepUnlessAborted(clock, policy.intervalMs, { signal });
    if (signal.aborted) return;
    if (replica.status.role !== "leader") continue;
    const revision = policy.due(clock.monotonicMs(), replica.state.revision);
    if (revision === undefined) continue;
    try {
      await compact(options, revision);
      policy.compacted(revision, clock.monotonicMs());
      logger.info({ revision }, "completed auto compaction");
    } catch (error) {
      if (signal.aborted) return;
      logger.warn({ revision, reason: errorMessage(error) }, "failed auto compaction, will retry");
    }
  }
}

async function compact(
  { proposals, signal }: Parameters<typeof runAutoCompaction>[0],
  revision: number,
): Promise<void> {
  const request = CompactionRequest.encode({ revision, physical: false }).finish();
  try {
    await proposals.propose("compaction", request, { signal });
  } catch (error) {
    // Already compacted by someone else.
    if (!(error instanceof StoreError && error.code === "Compacted")) throw error;
  }
}

/**
 * Decides when to compact and at which revision, following etcd's rules. Reads no clock. The driver loops: `sample()`,
 * sleep `intervalMs`, `due()`, and `compacted()` on success.
 */
export interface AutoCompactionPolicy {
  readonly intervalMs: number;
  /** Records the store's revision at the start of an interval. */
  sample(revision: number): void;
  /** The revision to compact at, or undefined if no compaction is due. */
  due(nowMs: number, revision: number): number | undefined;
  /** Records a successful compaction. Until then it stays due. */
  compacted(revision: number, nowMs: number): void;
}

/** Undefined if auto-compaction is off. */
export function autoCompactionPolicy(
  settings: AutoCompaction,
  startMs: number,
): AutoCompactionPolicy | undefined {
  switch (settings.kind) {
    case "off":
      return undefined;
    case "periodic":
      return new PeriodicPolicy(settings.retentionMs, startMs);
    case "revision":
      return new RevisionPolicy(settings.retention);
    default:
      return settings satisfies never;
  }
}

/**
 * Once per period, compacts at the revision sampled one retention ago. The period is the retention, capped at one hour.
 * The first compaction runs after a full retention.
 */
class PeriodicPolicy implements AutoCompactionPolicy {
  readonly intervalMs: number;
  readonly #periodMs: number;
  readonly #samplesKept: number;
  readonly #samples: number[] = [];
  #waitMs: number;
  #lastMs: number;
  #lastRevision = 0;

  constructor(retentionMs: number, startMs: number) {
    this.#periodMs = Math.min(retentionMs, HOUR_MS);
    this.intervalMs = this.#periodMs / SAMPLES;
    this.#samplesKept = Math.floor(retentionMs / this.intervalMs) + 1;
    this.#waitMs = retentionMs;
    this.#lastMs = startMs;
  }

  sample(revision: number): void {
    this.#samples.push(revision);
    if (this.#samples.length > this.#samplesKept) this.#samples.shift();
  }

  due(nowMs: number): number | undefined {
    const [revision] = this.#samples;
    if (revision === undefined || revision === this.#lastRevision) return undefined;
    if (nowMs - this.#lastMs < this.#waitMs) return undefined;
    this.#waitMs = this.#periodMs;
    return revision;
  }

  compacted(revision: number, nowMs: number): void {
    this.#lastRevision = revision;
    this.#lastMs = nowMs;
  }
}

/** Keeps the last `retention` revisions. */
class RevisionPolicy implements AutoCompactionPolicy {
  readonly intervalMs = REVISION_INTERVAL_MS;
  readonly #retention: number;
  #lastRevision = 0;

  constructor(retention: number) {
    this.#retention = retention;
  }

  sample(): void {
    // This mode needs no samples.
  }

  due(_nowMs: number, revision: number): number | undefined {
    const target = revision - this.#retention;
    return target <= 0 || target === this.#lastRevision ? undefined : target;
  }

  compacted(revision: number): void {
    this.#lastRevision = revision;
  }
}

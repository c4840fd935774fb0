import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { StoreError } from "../../proto/errors.ts";
import type { Replica } from "../../replica/replica.ts";
import { deadlineOf, dueSpan } from "./core/layout.ts";
import { planExpiry } from "./core/plan.ts";
import type { Tree } from "./tree.ts";

/** Expiry check interval, as in etcd. */
const TICK_MS = 500;
/** Nodes removed concurrently. Each gets its own revision, so a watcher that polls by index misses none. */
const BATCH_NODES_MAX = 256;
/** Followers remove nodes that are overdue by this much, because the leader may run without `--enable-v2`. */
const FOLLOWER_DELAY_MS = 2_000;

export interface ExpiryOptions {
  /** With root permissions. */
  readonly tree: Tree;
  readonly replica: Pick<Replica, "status">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly requestTimeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * Removes expired v2 nodes until the signal aborts. Deadlines are stored as keys, so expiry survives restarts and
 * leader changes.
 */
export async function runExpiry(options: ExpiryOptions): Promise<void> {
  const { clock, logger, signal } = options;
  let hasFailed = false;
  while (!signal.aborted) {
    let hasMore = false;
    try {
      hasMore = await expireBatch(options);
      hasFailed = false;
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof StoreError)) throw error;
      if (!hasFailed)
        logger.warn({ reason: errorMessage(error) }, "failed to remove expired v2 keys, will retry");
      hasFailed = true;
    }
    if (!hasMore) await sleepUnlessAborted(clock, TICK_MS, options);
  }
}

/** Returns true if more may be due. */
async function expireBatch({ tree, replica, clock, requestTimeoutMs }: ExpiryOptions): Promise<boolean> {
  const { role, leader, isLearner } = replica.status;
  if (leader === 0n || isLearner) return false;
  const dueMs = clock.wallMs() - (role === "leader" ? 0 : FOLLOWER_DELAY_MS);
  const { found } = await tree.read([{ ...dueSpan(dueMs), limit: BATCH_NODES_MAX }], { isLocal: true });
  const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
  const results = await Promise.allSettled(
    found.flat().map(({ key }) => {
      const due = deadlineOf(key);
      if (due === undefined) return tree.asUser((calls) => calls.deleteRange({ key }));
      // Skip the ancestors, which could take gigabytes for a batch of deep nodes.
      return tree.write({
        path: due.path,
        needsAncestors: false,
        deadlineMs,
        plan: (view, nowMs) => planExpiry(due, view, nowMs),
      });
    }),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return results.length === BATCH_NODES_MAX;
}

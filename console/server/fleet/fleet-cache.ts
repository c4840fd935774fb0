import { setNewest } from "../../../base/memoize.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import { AgentReportCache } from "../../../ctl/fleet/agents/watch-agents.ts";
import type { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import {
  countHealths,
  type HealthCounts,
  type HostRow,
  SAMPLE_INTERVAL_MS,
  SAMPLES_MAX,
  type Sample,
} from "../../protocol/fleet.ts";
import type { RequestContext } from "../http/module.ts";
import { HostTable } from "./host-table.ts";
import { StatsRequester } from "./stats-requester.ts";

/** Changes within one interval are sent together. */
export const UPDATE_INTERVAL_MS = 500;
/** Beyond this, the least recently used cache is evicted. */
const CACHES_MAX = 32;

export interface FleetSnapshot {
  readonly rows: ReadonlyMap<string, HostRow>;
  readonly counts: HealthCounts;
  /** Oldest first. */
  readonly samples: readonly Sample[];
}

/** One cache per user. It outlives the user's fleet watch, so a host that died while no page was open shows as down. */
export class FleetCaches {
  readonly #caches = new Map<string | undefined, FleetCache>();

  of({ user }: Pick<RequestContext, "user">): FleetCache {
    const cache = this.#caches.get(user) ?? new FleetCache();
    setNewest(this.#caches, user, cache, CACHES_MAX);
    return cache;
  }
}

/** One user's view of the fleet. It is computed on demand and shared by that user's pages. */
export class FleetCache {
  readonly statsRequester = new StatsRequester();
  readonly #hosts = new HostTable();
  /** Weak, so that each is collected with its LiveKeys. */
  readonly #reports = new WeakMap<LiveKeys, AgentReportCache>();
  readonly #seen = new WeakSet<readonly AgentReport[]>();
  #snapshot: FleetSnapshot = { rows: this.#hosts.rows, counts: countHealths([]), samples: [] };
  #refreshAtMs = 0;
  #sampleAtMs = 0;

  /** Throws if the watch behind `live` has failed. */
  snapshot(
    live: LiveKeys,
    { clock, storeOutage }: Pick<RequestContext, "clock" | "storeOutage">,
  ): FleetSnapshot {
    const known = this.#reports.get(live);
    const reports = known ?? new AgentReportCache(live, clock);
    this.#reports.set(live, reports);
    if (known !== undefined && clock.monotonicMs() < this.#refreshAtMs) return this.#snapshot;
    const { agents, nowMs } = reports.sample(storeOutage());
    if (!this.#seen.has(agents)) this.#hosts.update(agents, live.current);
    this.#seen.add(agents);
    const { rows } = this.#hosts;
    if (rows !== this.#snapshot.rows)
      this.#snapshot = { ...this.#snapshot, rows, counts: countHealths(rows.values()) };
    if (clock.monotonicMs() >= this.#sampleAtMs && storeOutage() === undefined) {
      const samples = [...this.#snapshot.samples, sampleOf(rows.values(), nowMs)].slice(-SAMPLES_MAX);
      this.#snapshot = { ...this.#snapshot, samples };
      this.#sampleAtMs = clock.monotonicMs() + SAMPLE_INTERVAL_MS - UPDATE_INTERVAL_MS / 2;
    }
    this.#refreshAtMs = clock.monotonicMs() + UPDATE_INTERVAL_MS / 2;
    return this.#snapshot;
  }

  forget(ids: readonly string[]): void {
    this.#hosts.forget(ids);
  }
}

function sampleOf(rows: Iterable<HostRow>, atMs: number): Sample {
  const sample = { atMs, linesPerSecond: null as number | null, bytesBehind: 0, waitMs: 0 };
  for (const { linesPerSecond, bytesBehind = 0, waitMs = 0 } of rows) {
    if (linesPerSecond !== undefined) sample.linesPerSecond = (sample.linesPerSecond ?? 0) + linesPerSecond;
    sample.bytesBehind += bytesBehind;
    sample.waitMs = Math.max(sample.waitMs, waitMs);
  }
  return sample;
}

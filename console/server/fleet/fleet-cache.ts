import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import { JudgedAgents } from "../../../ctl/fleet/agents/watch-agents.ts";
import type { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import {
  countHealths,
  type HealthCounts,
  type HostRow,
  SAMPLE_EVERY_MS,
  SAMPLES_MAX,
  type Sample,
} from "../../protocol/fleet.ts";
import type { RequestContext } from "../http/module.ts";
import { Roster } from "./host-table.ts";
import { WishKeeper } from "./stats-requester.ts";

/** Changes within one interval are sent together. */
export const LOOK_EVERY_MS = 500;
/** Beyond this, the least recently used cache is evicted. */
const BOARDS_MAX = 32;

export interface FleetSight {
  readonly rows: ReadonlyMap<string, HostRow>;
  readonly counts: HealthCounts;
  /** Oldest first. */
  readonly samples: readonly Sample[];
}

/** One cache per user. It outlives the user's fleet watch, so a host that died while no page was open shows as down. */
export class Boards {
  readonly #boards = new Map<string | undefined, Board>();

  of({ user }: Pick<RequestContext, "user">): Board {
    const board = this.#boards.get(user) ?? new Board();
    this.#boards.delete(user);
    if (this.#boards.size >= BOARDS_MAX) this.#boards.delete(this.#boards.keys().next().value);
    this.#boards.set(user, board);
    return board;
  }
}

/** One user's view of the fleet. It is computed on demand and shared by that user's pages. */
export class Board {
  readonly wish = new WishKeeper();
  readonly #roster = new Roster();
  /** Weak, so that each is collected with its LiveKeys. */
  readonly #judges = new WeakMap<LiveKeys, JudgedAgents>();
  readonly #taken = new WeakSet<readonly AgentReport[]>();
  #sight: FleetSight = { rows: this.#roster.rows, counts: countHealths([]), samples: [] };
  #lookAtMs = 0;
  #sampleAtMs = 0;

  /** Throws if the watch behind `live` has failed. */
  look(live: LiveKeys, { clock, storeAway }: Pick<RequestContext, "clock" | "storeAway">): FleetSight {
    const known = this.#judges.get(live);
    const judge = known ?? new JudgedAgents(live, clock);
    this.#judges.set(live, judge);
    if (known !== undefined && clock.monotonicMs() < this.#lookAtMs) return this.#sight;
    const { agents, nowMs } = judge.look(storeAway());
    if (!this.#taken.has(agents)) this.#roster.take(agents);
    this.#taken.add(agents);
    const { rows } = this.#roster;
    if (rows !== this.#sight.rows)
      this.#sight = { ...this.#sight, rows, counts: countHealths(rows.values()) };
    if (clock.monotonicMs() >= this.#sampleAtMs && storeAway() === undefined) {
      const samples = [...this.#sight.samples, sampleOf(rows.values(), nowMs)].slice(-SAMPLES_MAX);
      this.#sight = { ...this.#sight, samples };
      this.#sampleAtMs = clock.monotonicMs() + SAMPLE_EVERY_MS - LOOK_EVERY_MS / 2;
    }
    this.#lookAtMs = clock.monotonicMs() + LOOK_EVERY_MS / 2;
    return this.#sight;
  }

  forget(ids: readonly string[]): void {
    this.#roster.forget(ids);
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

import type { Clock } from "../../../base/async/clock.ts";
import type { Barrier } from "../../../logagent/inputs/barrier.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import type { Agents } from "./agents.ts";
import type { Content } from "./content.ts";
import type { History } from "./history.ts";
import type { Oracle } from "./oracle.ts";

interface Parts {
  readonly agents: Agents;
  readonly history: History;
  readonly oracle: Oracle;
  readonly clock: Clock;
}

/** Hands barriers to the task, and remembers what was on disk at each. */
export class Barriers {
  readonly #parts: Parts;
  /** The barriers that the task has not passed yet, oldest first. */
  readonly #ends = new Map<Barrier, ReadonlyMap<Content, number>>();
  #newest: Barrier | undefined;
  #passedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  start(): void {
    const { agents, history, clock } = this.#parts;
    const isUrgent = history.settings.barriers === "urgent";
    const logs = history.world.contents.filter((content) => history.isLog(content));
    this.#newest = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs(), isUrgent };
    this.#ends.set(this.#newest, new Map(logs.map((content) => [content, content.completeLinesTo])));
    agents.watermark(this.#newest);
  }

  /** Call when the agent is idle. */
  check(): void {
    const watermark = this.#newest && this.#parts.agents.watermark(this.#newest);
    if (watermark === undefined) return;
    const passed = [watermark.scanned, ...watermark.lags.map((lag) => lag.passed)];
    for (const [barrier, ends] of this.#ends) {
      if (!passed.every((one) => one !== undefined && this.#ends.has(one))) return;
      this.#parts.oracle.checkWatermark(ends);
      this.#ends.delete(barrier);
      this.#passedMs = barrier.monotonicMs;
    }
  }

  checkPassed(monotonicMs: number): void {
    checkInvariant("the watermark advances on an idle host", this.#passedMs >= monotonicMs, () =>
      JSON.stringify(this.#newest && this.#parts.agents.watermark(this.#newest)),
    );
  }
}

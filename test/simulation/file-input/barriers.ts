import { earliestOf, type HostWatermarks } from "../../../conf/fleet/watermark.ts";
import type { ManualClock } from "../../support/fakes/manual-clock.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import type { AgentLife } from "./agent-life.ts";
import type { Agents } from "./agents.ts";
import type { Content } from "./content.ts";
import type { History } from "./history.ts";
import type { Oracle } from "./oracle.ts";
import { checkAlarms, checkCompleteTimes, type Write } from "./verdicts.ts";

interface Parts {
  readonly agents: Agents;
  readonly history: History;
  readonly oracle: Oracle;
  readonly clock: ManualClock;
  readonly transcript: string[];
}

/** The host from one change of a log or of the wall clock until the next. */
interface Period {
  /** Monotonic. */
  readonly fromMs: number;
  readonly wallOffsetMs: number;
  /** Where the complete lines of each log end. */
  readonly ends: ReadonlyMap<Content, number>;
}

/** Asks the agent for its watermark as `logctl` does, and tells the oracle what was on disk at each time that the agent publishes. */
export class Barriers {
  readonly #parts: Parts;
  readonly #periods: Period[] = [];
  readonly #writes: Write[] = [];
  readonly #writtenTo = new Map<Content, number>();
  /** The last watermark that the oracle has checked. */
  #checked:
    | {
        readonly life: AgentLife | undefined;
        readonly throughMs: number;
        readonly period: Period | undefined;
      }
    | undefined;
  #checkedClaim: string | undefined;
  /** The watermark in the key. */
  #storedMs: number | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.changed();
  }

  /** Call after a log or the wall clock has changed. */
  changed(): void {
    const { history, clock } = this.#parts;
    const logs = history.world.contents.filter((content) => history.isLog(content));
    const ends = new Map(logs.map((content) => [content, content.completeLinesTo]));
    this.#periods.push({ fromMs: clock.monotonicMs(), wallOffsetMs: clock.wallOffsetMs, ends });
    for (const content of history.world.contents) {
      const from = this.#writtenTo.get(content) ?? content.source?.length ?? 0;
      const to = content.completeLinesTo;
      this.#writtenTo.set(content, Math.max(from, to));
      // A file that has left the agent's reach is no longer selected.
      const isSelected = ends.has(content) && history.of(content).unreachableAt === undefined;
      if (to > from && isSelected) this.#writes.push({ content, from, to, wallMs: clock.wallMs() });
    }
  }

  /** Call before a poll. Begins a barrier. */
  start(): void {
    const { agents, history } = this.#parts;
    const watermarks = agents.current?.collector.watermarkWriter.watermarks;
    if (history.settings.barriers === "urgent") watermarks?.hurry();
    else watermarks?.measure();
  }

  /** Call when the agent is idle. Checks the values of its key, and its response to a query. */
  check(): void {
    const { store, current } = this.#parts.agents;
    for (const stored of store.published.splice(0)) {
      const { state, topics } = stored;
      // Nobody waits for a finished host, whatever its watermarks are.
      this.#storedMs = state === "finished" ? Number.POSITIVE_INFINITY : earliestOf(topics)?.throughMs;
      this.#check(this.#storedMs);
      this.#checkVerdict(stored);
    }
    const writer = current?.collector.watermarkWriter;
    const before = this.#checked?.period;
    this.#check(earliestOf(writer?.watermarks.measure() ?? [])?.throughMs);
    if (writer !== undefined) this.#checkVerdict(writer.watermarks.summary);
    // This makes the agent write its file and its key. It would be slow after every query.
    if (this.#checked?.period !== before) writer?.reported(0);
  }

  /** The wall clock has not jumped since this time. */
  async checkPassed(monotonicMs: number): Promise<void> {
    const life = this.#parts.agents.current as AgentLife;
    const writer = life.collector.watermarkWriter;
    const wallMs = monotonicMs + this.#parts.clock.wallOffsetMs;
    const earliest = earliestOf(writer.watermarks.measure());
    checkInvariant(
      "the watermark advances on an idle host",
      (earliest?.throughMs ?? 0) >= wallMs,
      () => `${earliest?.cause()}`,
    );
    writer.reported(0);
    await life.rest();
    this.check();
    checkInvariant(
      "the stored watermark advances on an idle host",
      (this.#storedMs ?? 0) >= wallMs,
      () => `${this.#storedMs} < ${wallMs}`,
    );
  }

  /** Call when everything is repaired and shipped. */
  checkAlarms(): void {
    const { agents, oracle } = this.#parts;
    checkAlarms((agents.current as AgentLife).collector.watermarkWriter.watermarks.summary, oracle);
  }

  /** After a jump of the clock, a time no longer names the lines of one moment. */
  #checkVerdict(host: HostWatermarks): void {
    const { history, oracle } = this.#parts;
    const claim = JSON.stringify(host);
    if (claim === this.#checkedClaim) return;
    this.#checkedClaim = claim;
    if (!history.hasClockJumped && oracle.violation === undefined)
      checkCompleteTimes(host, this.#writes, oracle);
  }

  #check(throughMs: number | undefined): void {
    const { agents, oracle, clock, transcript } = this.#parts;
    const life = agents.current;
    if (throughMs === undefined || (throughMs === this.#checked?.throughMs && life === this.#checked.life))
      return;
    const period = this.#periodAt(throughMs);
    if (period !== this.#checked?.period)
      transcript.push(`    watermark ${throughMs - clock.wallMs()} ms from now`);
    this.#checked = { life, throughMs, period };
    if (period !== undefined) oracle.checkWatermark(period.ends);
  }

  /**
   * The first period in which the wall clock showed this time, or else the last period before the clock passed it. A change in the
   * same millisecond may have followed the barrier, so it does not count.
   */
  #periodAt(wallMs: number): Period | undefined {
    const periods = this.#periods;
    const beginsBefore = ({ fromMs, wallOffsetMs }: Period) => fromMs + wallOffsetMs < wallMs;
    const endMs = (index: number) => periods[index + 1]?.fromMs ?? this.#parts.clock.monotonicMs();
    return (
      periods.find((one, index) => beginsBefore(one) && wallMs <= endMs(index) + one.wallOffsetMs) ??
      periods.findLast((_, index) => periods.slice(0, index + 1).every(beginsBefore))
    );
  }
}

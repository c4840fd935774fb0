import { type Clock, sleepUnlessAborted } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import type { EntryBacklog, StopGoal } from "../inputs/stop-goal.ts";
import { addCounts } from "../inputs/task.ts";
import type { SinkRuntimes } from "../runtime/sink-runtimes.ts";
import { totalBytes } from "../state/losses/ledger-item.ts";
import { awaitsConfig, outcomeOf, type RunLedger, type RunOutcome } from "./run-outcome.ts";
import type { AgentView } from "./status/agent-view.ts";

/** The pause between two checks of the backlog. With many files it is longer: this many times the duration of a check. */
const CHECK = { everyMs: 25, pauseFactor: 10 } as const;
/** The end of `shutdown.drainMs` is kept for the disk buffer and the checkpoints, and twice as much before it for acknowledgments. */
const RESERVE = { share: 0.1, maxMs: 2_000 } as const;
/** A stop before a restart reads for this long if it has no collect config, or if its sinks are down. */
const BLOCKED_WAIT_MS = 1_000;
/** `--once` gives up after this long without progress. The first limit applies if the store or a sink reports a failure. */
export const STALL = { blockedMs: 30_000, silentMs: 600_000 } as const;

export interface Progress {
  readonly bytesAcked: number;
  readonly bytesLeft: number;
}

export interface ShutdownDeps {
  readonly options: AgentConfig["shutdown"];
  readonly sinks: Pick<SinkRuntimes, "pursue" | "catchUp" | "drain">;
  readonly view: Pick<AgentView, "config" | "tasks" | "countsWithoutTask" | "checkpointFailure">;
  readonly ledger: () => RunLedger;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The end of a run: the tasks catch up with what is on disk while the agent still runs as usual, and then they drain. */
export class Shutdown {
  readonly #deps: ShutdownDeps;
  #goal: StopGoal | undefined;
  /** When `shutdown.drainMs` ends, in monotonic milliseconds. */
  #deadlineMs: number | undefined;
  /** All that was on disk when the last goal was set is acknowledged. */
  #hasCaughtUp = false;

  constructor(deps: ShutdownDeps) {
    this.#deps = deps;
  }

  /** For `--once`. Resolves when the tasks have caught up or have stalled, or when the signal is aborted. */
  async catchUpOnce(signal: AbortSignal, onProgress?: (progress: Progress) => void): Promise<void> {
    const { clock } = this.#deps;
    let last = { bytesLeft: 0, atMs: clock.monotonicMs() };
    await this.#pursue({ kind: "once", untilMs: Number.POSITIVE_INFINITY }, signal, (backlogs) => {
      const nowMs = clock.monotonicMs();
      const bytesLeft = totalBytes(backlogs);
      onProgress?.({ bytesAcked: this.#counts.bytesAcked, bytesLeft });
      if (bytesLeft !== last.bytesLeft) last = { bytesLeft, atMs: nowMs };
      const stalledMs = nowMs - last.atMs;
      return stalledMs >= STALL.silentMs || (stalledMs >= STALL.blockedMs && this.#isBlocked(backlogs));
    });
  }

  /** For a stop signal. Resolves when the tasks have caught up, when the time for reading is over, or when the signal is aborted. */
  async catchUpForStop(signal: AbortSignal): Promise<void> {
    const { options, clock } = this.#deps;
    const beganAtMs = clock.monotonicMs();
    const untilMs = this.#beforeDeadlineMs(3);
    if (!options.final) {
      const givesUp = (backlogs: readonly EntryBacklog[]) =>
        clock.monotonicMs() - beganAtMs >= BLOCKED_WAIT_MS && this.#isBlocked(backlogs);
      return await this.#pursue({ kind: "restart", untilMs }, signal, givesUp);
    }
    // Nothing else will ship what is written meanwhile, so the rounds go on until one finds nothing.
    let bytesAcked: number;
    do {
      bytesAcked = this.#counts.bytesAcked;
      await this.#pursue({ kind: "final", untilMs }, signal);
    } while (this.#counts.bytesAcked > bytesAcked && clock.monotonicMs() < untilMs && !signal.aborted);
  }

  /** Stops the tasks, waits for their acknowledgments, and logs what remains. */
  async drain(force: AbortSignal): Promise<RunOutcome> {
    const { options, sinks, view, clock, log } = this.#deps;
    const tasks = view.tasks();
    const timeout = new AbortController();
    const drained = new AbortController();
    const timer = sleepUnlessAborted(clock, this.#beforeDeadlineMs(1) - clock.monotonicMs(), drained).then(
      () => timeout.abort(new Error("shutdown.drainMs has passed")),
    );
    let backlogs: readonly EntryBacklog[];
    try {
      backlogs = await sinks.drain({ signal: AbortSignal.any([timeout.signal, force]) });
      if (timeout.signal.aborted)
        log.warn(
          { drainMs: options.drainMs },
          "timed out waiting for acknowledgments; the next run sends those lines again",
        );
    } finally {
      drained.abort("drained");
      await timer;
    }
    const behind = backlogs.filter(({ bytes }) => bytes !== 0);
    if (behind[0] !== undefined) {
      const fields = { bytes: totalBytes(behind), entries: behind.length, first: behind[0].path };
      const areHealthy = behind.every(({ bytes, errors }) => bytes !== undefined && errors.length === 0);
      if (areHealthy && this.#hasCaughtUp && this.#goal?.kind === "restart")
        log.info(fields, "the lines that were written during the stop are left to the next run");
      else log.warn(fields, "stopped before everything on disk was shipped");
    }
    const facts = { goal: this.#goal, config: view.config(), checkpointFailure: view.checkpointFailure() };
    return outcomeOf({ ...facts, tasks, backlogs, counts: this.#counts, ledger: this.#deps.ledger() });
  }

  get #counts(): RunOutcome["counts"] {
    const { view } = this.#deps;
    return view.tasks().reduce(addCounts, view.countsWithoutTask());
  }

  /** Whether each entry that is behind waits for a sink that reports a failure. Without a config there is no entry. */
  #isBlocked(backlogs: readonly EntryBacklog[]): boolean {
    const waiting = this.#deps.view.tasks().filter(({ state }) => state === "waiting");
    return backlogs.every(({ path, isPending }) => !isPending || waiting.some((task) => task.path === path));
  }

  /** The first call starts `shutdown.drainMs`. */
  #beforeDeadlineMs(reserves: number): number {
    const { options, clock } = this.#deps;
    this.#deadlineMs ??= clock.monotonicMs() + options.drainMs;
    return this.#deadlineMs - reserves * Math.min(options.drainMs * RESERVE.share, RESERVE.maxMs);
  }

  async #pursue(
    goal: StopGoal,
    signal: AbortSignal,
    givesUp?: (backlogs: readonly EntryBacklog[]) => boolean,
  ): Promise<void> {
    const { sinks, view, clock } = this.#deps;
    this.#goal = goal;
    sinks.pursue(goal);
    while (!signal.aborted) {
      const beganAtMs = clock.monotonicMs();
      const backlogs = sinks.catchUp();
      const isPending = awaitsConfig(view.config(), goal) || backlogs.some((one) => one.isPending);
      this.#hasCaughtUp = !isPending && backlogs.every(({ bytes }) => bytes === 0);
      if (!isPending || beganAtMs >= goal.untilMs || givesUp?.(backlogs)) return;
      const nowMs = clock.monotonicMs();
      const pauseMs = Math.max(CHECK.everyMs, (nowMs - beganAtMs) * CHECK.pauseFactor);
      await sleepUnlessAborted(clock, Math.min(pauseMs, goal.untilMs - nowMs), { signal });
    }
  }
}

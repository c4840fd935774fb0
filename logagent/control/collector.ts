import { rejectWhenAborted } from "../../base/async/abort.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import { SinkRuntimes, type SinkRuntimesDeps } from "../runtime/sink-runtimes.ts";
import { OwedSince } from "../state/owed-since.ts";
import type { RunOutcome } from "./run-outcome.ts";
import { type Progress, Shutdown } from "./shutdown.ts";
import type { ConfigState } from "./status/config-state.ts";
import { WatermarkWriter, type WatermarkWriterDeps } from "./watermark/watermark-writer.ts";

export interface CollectorDeps
  extends Omit<SinkRuntimesDeps, "owedSince">,
    Pick<WatermarkWriterDeps, "store" | "instance" | "barrierEveryMs"> {
  readonly configState: () => ConfigState;
}

export interface StopSignals {
  /** Graceful shutdown: ship what is on disk within `shutdown.drainMs`, then write the checkpoints. */
  readonly stop: AbortSignal;
  /** Forced shutdown: don't wait for acks. */
  readonly force: AbortSignal;
}

export interface StopOptions {
  /** Ship what is on disk, and then stop without a signal. */
  readonly once?: { readonly onProgress?: ((progress: Progress) => void) | undefined } | undefined;
  readonly onStopping?: () => void;
}

/** Runs until its signal is aborted. If it rejects, the agent stops. */
export type Loop = (signal: AbortSignal) => Promise<void> | undefined;

/**
 * The half of the agent that moves lines: the tasks and their sinks, the watermarks, and the order in which they stop. It runs the
 * entries that are applied to `sinks.controls`, wherever they come from. Call `run()` and `untilCaughtUp()`, and `drain()` when
 * either has settled.
 */
export class Collector implements AsyncDisposable {
  readonly sinks: SinkRuntimes;
  readonly watermarkWriter: WatermarkWriter;
  readonly #shutdown: Shutdown;
  readonly #draining = new AbortController();
  readonly #ended: AbortSignal;
  #loops: readonly ReturnType<Loop>[] = [];

  private constructor(sinks: SinkRuntimes, watermarkWriter: WatermarkWriter, shutdown: Shutdown) {
    this.sinks = sinks;
    this.watermarkWriter = watermarkWriter;
    this.#shutdown = shutdown;
    this.#ended = AbortSignal.any([sinks.gone, this.#draining.signal]);
  }

  /** Reads the checkpoints and the saved watermarks. Throws as {@link SinkRuntimes.open} does. */
  static async open(config: AgentConfig, deps: CollectorDeps): Promise<Collector> {
    const { configState, instance, barrierEveryMs, isAlone, store, log } = deps;
    const { disk, clock, random } = deps.platform;
    const owedSince = new OwedSince(clock);
    const sinks = await SinkRuntimes.open(config, { ...deps, owedSince });
    const watermarkWriter = await WatermarkWriter.open({
      sinks: sinks.all,
      ledger: sinks.ledger,
      owedSince,
      config: configState,
      instance,
      barrierEveryMs,
      linesAcked: () => sinks.linesAcked,
      isAlone,
      store,
      dataDir: config.dataDir,
      disk,
      clock,
      random,
      log,
    });
    const view = { ...sinks.view, config: configState };
    const run = { startedAtMs: clock.wallMs(), failedSinceMs: watermarkWriter.failedSinceMs };
    const ledger = () => ({ ...run, items: sinks.ledger.items });
    const shutdown = new Shutdown({ options: config.shutdown, sinks, view, ledger, clock, log });
    return new Collector(sinks, watermarkWriter, shutdown);
  }

  /**
   * Keeps the watermarks moving, and runs the agent's other loops. They all go on until `drain()`, because a stop may come before
   * the agent has its identity and its config.
   */
  async run(loops: readonly Loop[]): Promise<void> {
    this.#loops = [...loops.map((loop) => loop(this.#ended)), this.watermarkWriter.run(this.#ended)];
    await Promise.all(this.#loops);
    this.sinks.gone.throwIfAborted();
  }

  /** Waits for the stop, and then for the tasks to ship what is on disk. Throws DeliveryError if a sink is gone. */
  async untilCaughtUp(signals: StopSignals, { once, onStopping }: StopOptions = {}): Promise<void> {
    const stop = AbortSignal.any([signals.stop, this.#ended]);
    if (once === undefined) await rejectWhenAborted({ signal: stop }).catch(() => undefined);
    else await this.#shutdown.catchUpOnce(stop, once.onProgress);
    onStopping?.();
    this.watermarkWriter.watermarks.hurry();
    if (signals.stop.aborted)
      await this.#shutdown.catchUpForStop(AbortSignal.any([signals.force, this.#ended]));
    this.sinks.gone.throwIfAborted();
  }

  /** Ends the loops and the tasks, waits for acknowledgments, and publishes the last watermarks. */
  async drain(force: AbortSignal): Promise<RunOutcome> {
    this.#draining.abort(new Error("the agent is stopping"));
    this.watermarkWriter.watermarks.freeze();
    const outcome = await this.#shutdown.drain(AbortSignal.any([force, this.sinks.gone]));
    await Promise.allSettled(this.#loops);
    this.watermarkWriter.failedSinceMs = outcome.failedSinceMs;
    await this.watermarkWriter.close({ ...outcome, signal: force });
    return outcome;
  }

  /** Closes the sinks and writes the checkpoints. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.sinks[Symbol.asyncDispose]();
  }
}

import { mkdirSync, readdirSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { invariant } from "../../../base/invariant.ts";
import { type AgentConfig, agentConfigSchema } from "../../../conf/agent/config.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { Collector } from "../../../logagent/control/collector.ts";
import type { RunOutcome } from "../../../logagent/control/run-outcome.ts";
import { type ConfigState, NO_CONFIG } from "../../../logagent/control/status/config-state.ts";
import type { HeldFiles } from "../../../logagent/inputs/file/public.ts";
import type { TailSource } from "../../../logagent/inputs/file/tail-source.ts";
import type { StopGoal } from "../../../logagent/inputs/stop-goal.ts";
import type { Sender } from "../../../logagent/inputs/task.ts";
import { WrittenFiles } from "../../../logagent/runtime/own-files/written-files.ts";
import type { SinkRuntime } from "../../../logagent/runtime/sink-runtime.ts";
import { Taps } from "../../../logagent/runtime/taps.ts";
import type { CheckpointStore } from "../../../logagent/state/checkpoints/checkpoint-store.ts";
import { dataPath } from "../../../logagent/state/data-files.ts";
import type { DyingDisk } from "./dying-disk.ts";
import type { ModelInotify } from "./model-inotify.ts";
import { ModelPlatform, type PlatformOptions } from "./model-platform.ts";
import { ModelStore } from "./model-store.ts";

/** The agent is idle after this many turns of the event loop without activity. */
const QUIET_TURNS = 6;
const TURNS_MAX = 100_000;
const BARRIER_EVERY_MS = 100;
const DEFAULT_CONFIG = agentConfigSchema.parse({ sink: { type: "kafka", clusterId: "any" } });
const FIRST_SENDER: Sender = { ip: "10.0.0.1", partitionBy: "10.0.0.1" };
const AT_ONCE = { drain: false, signal: AbortSignal.abort() };

export interface LifeOptions extends PlatformOptions {
  /** Without it, the tasks get no barrier until the agent stops. */
  readonly store?: ModelStore | undefined;
  readonly held?: HeldFiles;
  readonly dataDir: string;
  readonly chunkPoolBytes: number;
  readonly openFilesMax: number;
  readonly flushIntervalMs: number;
  /** Open files are polled in this many turns of the event loop from the start of each scan. */
  readonly pollsDuringScan: number;
  /** The number of file system calls and deliveries so far. */
  readonly activity: () => number;
}

interface Parts {
  readonly collector: Collector;
  readonly platform: ModelPlatform;
  readonly config: AgentConfig;
  readonly host: { state: ConfigState };
}

/** One agent process: the real {@link Collector} on a simulated platform. This class stands in for the config watch and the signals. */
export class AgentLife {
  readonly collector: Collector;
  readonly runtime: SinkRuntime;
  readonly checkpoints: CheckpointStore;
  readonly disk: DyingDisk;
  readonly #options: LifeOptions;
  readonly #parts: Parts;
  readonly #stop = new AbortController();
  readonly #force = new AbortController();
  #caughtUp: Promise<void> | undefined;
  /** Whether a stop has begun, and the agent still reads. */
  isCatchingUp = false;
  #names: ReadonlySet<string> = new Set();
  #reports = 0;

  private constructor(options: LifeOptions, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
    this.collector = parts.collector;
    this.runtime = parts.collector.sinks.all[0] as SinkRuntime;
    this.checkpoints = this.runtime.checkpoints;
    this.disk = parts.platform.disk;
  }

  static async begin(options: LifeOptions): Promise<AgentLife> {
    const { store = new ModelStore(), logger: log } = options;
    const config = agentConfigOf(options);
    // Archives are decompressed into the real folder.
    mkdirSync(dataPath(config.dataDir, "checkpoints"), { recursive: true });
    const platform = new ModelPlatform(options);
    await platform.watcher?.open();
    const host = { state: NO_CONFIG };
    const collector = await Collector.open(config, {
      platform,
      store,
      instance: store.newInstance(),
      barrierEveryMs: BARRIER_EVERY_MS,
      configState: () => host.state,
      isAlone: () => true,
      observerOf: () => ({ onError: () => undefined, onThrottle: () => undefined }),
      heldOf: () => options.held,
      taps: new Taps(),
      own: WrittenFiles.open(config, { isAgent: false }),
      log,
    });
    if (options.store !== undefined) platform.noteFailure(collector.run([]));
    return new AgentLife(options, { collector, platform, config, host });
  }

  /** Undefined while no tail task runs. */
  get source(): TailSource | undefined {
    return [...this.#parts.platform.tasks.values()].at(-1)?.source;
  }

  /** Whether the tail task has finished a poll. */
  get hasPolled(): boolean {
    return this.runtime.scanned.size > 0;
  }

  /** A new collect config. The task of a removed entry stops without waiting for acknowledgments. */
  async apply(entries: readonly FileEntry[], sender = FIRST_SENDER): Promise<void> {
    const { host } = this.#parts;
    const { sinks, watermarkWriter } = this.collector;
    const { supervisor } = sinks.controls;
    const revision = (host.state.applied?.revision ?? 0) + 1;
    supervisor.apply(entries, sender);
    host.state = {
      ...NO_CONFIG,
      applied: { revision, entries: entries.length, origin: "store", digest: `${revision}` },
    };
    this.#options.store?.showKeys(sender.ip, watermarkWriter);
    await this.finish(supervisor.settled());
  }

  get inotify(): ModelInotify | undefined {
    return this.#options.inotify;
  }

  async poll(): Promise<void> {
    const isLate = this.inotify?.settings.wakes === "after the poll";
    if (!isLate) this.inotify?.wake();
    for (const one of this.#parts.platform.writerInotifies) one.wake();
    await this.#tick();
    if (isLate && !this.disk.isDead && this.inotify?.wake() === true) await this.#tick();
  }

  async #tick(): Promise<void> {
    const { tasks, watcher } = this.#parts.platform;
    watcher?.files.watchAgain();
    if (tasks.size === 0) await this.rest();
    // A catch-all entry polls first, and so sees each new file before the log's own entry. If the data disk is dead, a poll never finishes.
    for (const task of [...tasks.values()].reverse())
      await this.finish(Promise.all([task.tick(), this.#pollDuringScan(task.source)]));
    // A shipment may decompress an archive in the thread pool.
    while (this.#parts.platform.scans.running > 0 && !this.disk.isDead) await nextTurn();
    if (!this.disk.isDead) await this.finish(this.runtime.registry.buffer.pass());
  }

  /** Reports one of the names that were added or removed since the last call, or else any name, and polls. */
  async reportName(): Promise<void> {
    const { logs } = this.#options;
    const names = new Set(readdirSync(logs));
    const changed = names.symmetricDifference(this.#names);
    const choices = [...(changed.size > 0 ? changed : names)].sort();
    const name = choices[this.#reports++ % choices.length];
    this.#names = names;
    if (name === undefined || !this.hasPolled || this.disk.isDead) return;
    this.source?.hint({ kind: "name", path: `${logs}/${name}` });
    await this.poll();
  }

  /** Polls only in the first turns. The length of a scan depends on the thread pool, and a seed must replay. */
  async #pollDuringScan(source: TailSource): Promise<void> {
    for (let turn = 0; turn < this.#options.pollsDuringScan; turn += 1) {
      await source.pollDuringScan();
      await nextTurn();
    }
  }

  /** Begins a stop, as if the agent had been started with its options. The caller polls while `isCatchingUp`, and then calls `stop()`. */
  beginStop(kind: StopGoal["kind"], drainMs: number): void {
    const signals = { stop: this.#stop.signal, force: this.#force.signal };
    if (kind !== "once") {
      Object.assign(this.#parts.config.shutdown, { final: kind === "final", drainMs });
      this.#stop.abort("SIGTERM");
    }
    this.isCatchingUp = true;
    this.#caughtUp = this.collector
      .untilCaughtUp(signals, { once: kind === "once" ? {} : undefined })
      .finally(() => {
        this.isCatchingUp = false;
      });
    this.#parts.platform.noteFailure(this.#caughtUp);
  }

  /** A clean shutdown, which writes the checkpoints. No time passes: an agent that still waits gets a second signal. */
  async stop(): Promise<RunOutcome> {
    if (this.#caughtUp === undefined) this.beginStop("restart", 0);
    this.#stop.abort("SIGTERM");
    const exited = this.#exit();
    this.#parts.platform.noteFailure(exited);
    await this.rest();
    this.#force.abort("SIGTERM");
    await this.finish(exited);
    return await exited;
  }

  async #exit(): Promise<RunOutcome> {
    await using collector = this.collector;
    await this.#caughtUp;
    return await collector.drain(this.#force.signal);
  }

  /** A crash: the agent writes, reads and logs nothing more. Its tasks may wait for the dead disk, so their files are closed here. */
  async die(): Promise<void> {
    this.disk.dieAfter(0);
    const { source } = this;
    const { supervisor, exactlyOnce, registry } = this.runtime;
    for (const task of supervisor.tasks) void task.stop(AT_ONCE);
    void exactlyOnce.close(AT_ONCE);
    this.inotify?.close();
    for (const one of this.#parts.platform.writerInotifies) one.close();
    await this.rest();
    source?.close();
    registry.close();
    this.#options.held?.[Symbol.dispose]();
    // A real crash would end the scans too.
    while (this.#parts.platform.scans.running > 0) await nextTurn();
    await this.rest();
  }

  async finish(work: Promise<unknown>): Promise<void> {
    let error: unknown;
    let isDone = false;
    work.then(
      () => {
        isDone = true;
      },
      (reason: unknown) => {
        isDone = true;
        error = reason;
      },
    );
    await this.rest();
    // Decompression runs in the thread pool.
    while (!isDone && !this.disk.isDead) await nextTurn();
    invariant(isDone || this.disk.isDead, "the work finishes");
    error ??= this.#parts.platform.failures.shift();
    if (error !== undefined) throw error;
  }

  async rest(): Promise<void> {
    let quiet = 0;
    let before = -1;
    for (let turns = 0; quiet < QUIET_TURNS; turns += 1) {
      invariant(turns < TURNS_MAX, "the agent becomes idle");
      await nextTurn();
      const activity = this.#options.activity() + this.disk.operations;
      quiet = activity === before ? quiet + 1 : 0;
      before = activity;
    }
  }
}

function agentConfigOf({
  logs,
  dataDir,
  openFilesMax,
  flushIntervalMs,
  chunkPoolBytes,
}: LifeOptions): AgentConfig {
  return {
    ...DEFAULT_CONFIG,
    dataDir,
    allow: [`${logs}/**`],
    openFilesMax,
    flushIntervalMs,
    memory: { ...DEFAULT_CONFIG.memory, maxInFlightBytes: chunkPoolBytes },
    shutdown: { drainMs: 0, final: false },
  };
}

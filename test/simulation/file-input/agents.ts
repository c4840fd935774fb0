import { pino } from "pino";
import { errorCode } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { RunOutcome } from "../../../logagent/control/run-outcome.ts";
import { HeldFiles } from "../../../logagent/inputs/file/public.ts";
import type { Sender } from "../../../logagent/inputs/task.ts";
import { dataPath } from "../../../logagent/state/data-files.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import type { ManualClock } from "../../support/fakes/manual-clock.ts";
import type { MemoryDisk } from "../../support/fakes/memory-disk.ts";
import { AgentLife, type LifeOptions } from "./agent-life.ts";
import { DataDisk } from "./data-disk.ts";
import { copyOfDataDir } from "./data-folder.ts";
import type { History } from "./history.ts";
import { ModelInotify } from "./model-inotify.ts";
import { type ModelDelivery, ModelSink, type SteeredSink } from "./model-sink.ts";
import { ModelStandby } from "./model-standby.ts";
import { ModelStore } from "./model-store.ts";
import { ModelWriterInotify } from "./model-writer-inotify.ts";
import { type Batch, type Offsets, type Oracle, show } from "./oracle.ts";
import { configOf, type ModelEntry } from "./records/entry.ts";
import { RecordOracle } from "./records/record-oracle.ts";
import type { Rules, StatePart } from "./scenario.ts";
import { guardFs } from "./watched-fs.ts";
import { checkWritten, writtenLosses, writtenOffsets } from "./written-accounts.ts";

export interface AgentsOptions {
  readonly history: History;
  readonly oracle: Oracle;
  readonly clock: ManualClock;
  readonly random: Random;
  /** For people: what happened, a line each. */
  readonly transcript: string[];
}

/** Starts, stops and kills one agent after another on the same host, and passes their outputs to the oracle. */
export abstract class Agents {
  abstract readonly sink: SteeredSink;
  readonly store = new ModelStore();
  current: AgentLife | undefined;
  /** What the agent reported at the last clean stop. */
  outcome: RunOutcome | undefined;
  gapsAtStop = 0;
  protected readonly options: AgentsOptions;
  /** The entry that the running agent has. */
  entry: ModelEntry | undefined;
  readonly records: RecordOracle;
  protected dataDisk: DataDisk;
  #standby: ModelStandby | undefined;
  #disks = 0;
  #topic: "t" | "u" = "t";
  #rules: Rules;
  #sender = senderOf("10.0.0.1");
  #isDiskFull = false;
  /** Whether the running agent has ever found its data disk full. */
  protected wasDiskFull = false;

  constructor(options: AgentsOptions) {
    this.options = options;
    this.records = new RecordOracle(options.history, () => this.sink.deliveries);
    this.dataDisk = this.newDataDisk();
    this.#rules = options.history.settings.rules;
  }

  /** Whether a task runs whose work counts. */
  get isShipping(): boolean {
    return this.entry !== undefined && this.current?.disk.isDead === false;
  }

  /** Whether a replay or a verification would find what the task has delivered. */
  get canRespond(): boolean {
    return this.isShipping && this.sink.isOpen && this.current?.hasPolled === true;
  }

  get canWrite(): boolean {
    return !this.#isDiskFull && this.dataDisk.denied === undefined;
  }

  /** Starts an agent and adds the entry, unless they exist. */
  async start(): Promise<void> {
    const { world, settings } = this.options.history;
    this.current ??= await this.launch();
    this.setDiskFull(this.#isDiskFull);
    if (this.entry !== undefined) return;
    if (this.dataDisk.owner !== this.#sender.ip) await this.#renewIds(this.current);
    const { glob, from, format, isContainer, archives, ignoreOlderThanSeconds, excludePaths, rotated } =
      settings;
    this.entry = {
      path: world.path(glob),
      topic: this.#topic,
      from,
      format,
      isContainer,
      archives,
      ignoreOlderThanSeconds,
      excludePaths,
      rotated,
      rules: this.#rules,
    };
    await this.addEntry(this.entry);
  }

  async stop(): Promise<void> {
    if (this.current === undefined) return;
    if (!this.#isDiskFull) this.options.history.stopping();
    await this.ending(async (life) => {
      this.outcome = await life.stop();
      this.gapsAtStop = life.runtime.ledger.gaps.length;
    });
    if (this.#isDiskFull) this.#crashed();
    else this.options.history.stopped();
    this.exited();
  }

  async crash({ powerFailure = false }: { readonly powerFailure?: boolean } = {}): Promise<void> {
    if (this.current !== undefined) {
      await this.ending(async (life) => {
        await this.kill(life);
        this.options.history.closeDescriptors();
      });
      this.#crashed();
      this.exited();
    }
    if (powerFailure) this.dataDisk.cutPower(this.options.random);
  }

  async standBy(): Promise<void> {
    const { history } = this.options;
    const entry = configOf({
      path: history.world.path(history.settings.glob),
      topic: "t",
      from: history.settings.from,
    });
    await this.current?.rest();
    if (this.#standby?.held.covers(entry.path) !== true) this.#standby = new ModelStandby(entry, history);
    await this.#standby.scan(this.dataDisk);
  }

  async killStandby(): Promise<void> {
    if (this.#standby?.hasLock !== false) return;
    const { held } = this.#standby;
    this.#standby = undefined;
    await this.options.history.asStandby(async () => held[Symbol.dispose]());
  }

  async removeEntry(): Promise<void> {
    const { removesBy } = this.options.history.settings;
    const kept = this.entry !== undefined && removesBy !== undefined ? this.#configOf(this.entry) : [];
    const change = removesBy === "sink" ? { sinks: ["other"] } : { excludePaths: ["/**"] };
    const idle = kept.map((one) => ({ ...one, ...change }));
    await this.ending((life) => life.apply(idle, this.#sender));
    this.entry = undefined;
  }

  async changeTopic({ inPlace = false }: { readonly inPlace?: boolean } = {}): Promise<void> {
    this.#topic = this.#topic === "t" ? "u" : "t";
    if (inPlace && this.entry !== undefined) {
      const entry = { ...this.entry, topic: this.#topic };
      await this.ending(() => this.addEntry(entry));
      this.entry = entry;
      return;
    }
    await this.removeEntry();
    await this.start();
  }

  async changeRules(rules: Rules): Promise<void> {
    await this.removeEntry();
    this.#rules = rules;
    await this.start();
  }

  async changeAgentId(): Promise<void> {
    const hadEntry = this.entry !== undefined;
    await this.removeEntry();
    // A host often gets an earlier address back.
    this.#sender = senderOf(this.#sender.ip === "10.0.0.1" ? "10.0.0.2" : "10.0.0.1");
    await this.agentIdChanged();
    if (hadEntry) await this.start();
  }

  /** Tries a start and runs `work`, while a part of the state is unreadable. The agent may refuse to start. */
  async withUnreadable(part: StatePart, work: () => Promise<void>): Promise<void> {
    const { dataDisk } = this;
    dataDisk.denied = part;
    // A running agent can't write its checkpoints either.
    this.wasDiskFull ||= part === "data directory" && this.current !== undefined;
    guardFs((path, call) => dataDisk.checkAccess(path, call));
    try {
      await this.start().catch((error: unknown) => {
        if (errorCode(error) !== "EUNREADABLE") throw error;
        this.options.transcript.push("    refused to start");
      });
      await work();
    } finally {
      dataDisk.denied = undefined;
      guardFs(undefined);
    }
  }

  setDiskFull(isFull: boolean): void {
    this.#isDiskFull = isFull;
    this.wasDiskFull ||= isFull;
    if (this.current !== undefined) this.current.disk.isFull = isFull;
  }

  /** Releases everything at the end of a run. */
  async close(): Promise<void> {
    await this.killStandby();
    await this.crash();
  }

  writtenOffsets(): Promise<Offsets> {
    return writtenOffsets(this.dataDisk.memory.forProcess(), this.#checkpointFolder);
  }

  writtenLosses(): Promise<readonly LossRecord[]> {
    return writtenLosses(this.dataDisk.memory.forProcess(), this.#checkpointFolder);
  }

  audit(): Promise<void> {
    return checkWritten(this.dataDisk.memory.forProcess(), this.#checkpointFolder);
  }

  protected abstract launch(): Promise<AgentLife>;

  protected async addEntry(entry: ModelEntry): Promise<void> {
    await this.current?.apply(this.#configOf(entry), this.#sender);
  }

  #configOf(entry: ModelEntry) {
    const { settings, world } = this.options.history;
    const paths = settings.firstEntry === undefined ? [] : [world.path(settings.firstEntry)];
    return [...paths, entry.path].map((path) => configOf({ ...entry, path }, settings.delivery));
  }

  protected kill(life: AgentLife): Promise<void> {
    return life.die();
  }

  get #checkpointFolder(): string {
    return dataPath(this.dataDisk.dataDir, "checkpoints");
  }

  /** No task runs. */
  protected agentIdChanged(): Promise<void> {
    return Promise.resolve();
  }

  protected async copyOf({ memory, dataDir: from }: DataDisk): Promise<DataDisk> {
    const { dataDir: to } = this.newDataDisk();
    return this.newDataDisk(to, await copyOfDataDir(memory, { from, to }));
  }

  protected newDataDisk(
    dataDir = `${this.options.history.world.folder}.c/${this.#disks++}`,
    memory?: MemoryDisk,
  ): DataDisk {
    const disk = new DataDisk(dataDir, memory);
    disk.owner = this.#sender.ip;
    return disk;
  }

  protected exited(): void {
    if (this.#standby?.hasLock === true) this.#standby = undefined;
    this.current = undefined;
    this.entry = undefined;
    this.wasDiskFull = false;
    this.sink.forget();
  }

  protected async begin(
    edges: Pick<LifeOptions, "clock" | "sink" | "newProducer" | "onTask">,
  ): Promise<AgentLife> {
    const { history, random } = this.options;
    const { chunkPoolBytes, openFilesMax, isWide, pollsDuringScan, flushIntervalMs } = history.settings;
    let life: AgentLife | undefined;
    const { inotify: watched, hasImage } = history.settings;
    const inotify = watched && new ModelInotify(history.world, history.revealed, watched);
    history.revealed.reader = inotify;
    life = await AgentLife.begin({
      ...(inotify && {
        inotify,
        newWriterInotify: () => new ModelWriterInotify(history.world),
        isExt4: !hasImage,
      }),
      ...edges,
      held: this.#standby?.takeOver() ?? new HeldFiles(),
      disk: this.dataDisk.forProcess(),
      dataDir: this.dataDisk.dataDir,
      logs: history.world.folder,
      store: history.settings.barriers && this.store,
      logger: this.logger(() => life),
      random,
      ...{ chunkPoolBytes, openFilesMax, isWide, pollsDuringScan, flushIntervalMs },
      activity: () => history.calls + this.sink.deliveryCount,
    });
    return life;
  }

  /** The oracle learns from it when a loss was noticed. The rest only goes to the transcript. */
  protected logger(life: () => AgentLife | undefined): Logger {
    const { history, oracle, transcript } = this.options;
    const write = (line: string) => {
      // A killed process logs nothing while the simulation tears it down, nor does an earlier one.
      if (history.isEnding && this.current?.disk.isDead === true) return;
      if (life() !== undefined && life() !== this.current) return;
      const { level, time, msg, entry, topic, ...fields } = JSON.parse(line) as Record<string, unknown>;
      if (fields.loss !== undefined) oracle.noticed(fields.loss as LossRecord);
      transcript.push(`    ${msg} ${JSON.stringify(fields)}`);
    };
    return pino({ base: null }, { write });
  }

  protected sent(delivery: ModelDelivery): void {
    this.options.transcript.push(`    sent ${show(batchOf(delivery))} as ${delivery.file.path}`);
    this.options.oracle.sent(batchOf(delivery), delivery.file.path);
    this.records.sent(delivery, this.entry as ModelEntry);
  }

  async ending(end: (life: AgentLife) => Promise<void>): Promise<void> {
    this.options.history.isEnding = true;
    if (this.current !== undefined) await end(this.current);
    this.options.history.isEnding = false;
    this.records.taskEnded();
  }

  #crashed(): void {
    this.records.crashed(this.options.history.durableAt);
    this.options.history.crashed();
  }

  /** As in config-watcher.ts, the new owner is stored only after the new file IDs. */
  async #renewIds(life: AgentLife): Promise<void> {
    this.options.oracle.renewedIds(
      new Map(Array.from(life.checkpoints.all(), ({ id, offset }) => [id, offset])),
    );
    life.checkpoints.renewIds();
    await life.finish(life.checkpoints.persisted());
    if (life.checkpoints.failure === undefined) this.dataDisk.owner = this.#sender.ip;
  }
}

export class AtLeastOnceAgents extends Agents {
  readonly sink = new ModelSink({
    delivered: (delivery) => this.sent(delivery),
    settles: (delivery, outcome) => {
      this.options.transcript.push(`    acked ${delivery.file.id}:${delivery.from}-${delivery.to}`);
      this.options.oracle.acked({ ...batchOf(delivery), ...outcome, records: delivery.records });
      this.records.acked(delivery, outcome);
    },
  });

  protected launch(): Promise<AgentLife> {
    return this.begin({ sink: this.sink, clock: this.options.clock });
  }

  protected override async addEntry(entry: ModelEntry): Promise<void> {
    this.options.oracle.taskStarted(await this.writtenOffsets());
    await super.addEntry(entry);
  }

  protected override exited(): void {
    // The agent goes on shipping while it can't save the file ids.
    if (this.wasDiskFull) this.options.oracle.forgetReceived();
    super.exited();
  }
}

export function batchOf({ file, from, bytes }: ModelDelivery): Batch {
  return { id: file.id, from, bytes };
}

function senderOf(ip: string): Sender {
  return { ip, partitionBy: ip };
}

import { pino } from "pino";
import { errorCode } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { Barrier, TaskWatermark } from "../../../logagent/inputs/barrier.ts";
import type { Backlog } from "../../../logagent/inputs/stop-goal.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import type { ManualClock } from "../../support/fakes/manual-clock.ts";
import type { MemoryDisk } from "../../support/fakes/memory-disk.ts";
import { AgentLife, type LifeOptions } from "./agent-life.ts";
import { DataDisk } from "./data-disk.ts";
import type { History } from "./history.ts";
import { type ModelDelivery, ModelSink, type SteeredSink } from "./model-sink.ts";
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
  current: AgentLife | undefined;
  protected readonly options: AgentsOptions;
  /** The entry that the running agent has. */
  entry: ModelEntry | undefined;
  readonly records: RecordOracle;
  protected dataDisk: DataDisk;
  #disks = 0;
  #topic: "t" | "u" = "t";
  #rules: Rules;
  #agentIds = 1;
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
    if (this.dataDisk.owner !== this.identity) await this.#renewIds(this.current);
    const { glob, from, format, isContainer } = settings;
    this.entry = {
      path: world.path(glob),
      topic: this.#topic,
      from,
      format,
      isContainer,
      rules: this.#rules,
    };
    await this.addEntry(this.entry);
  }

  /** Undefined if no task runs. */
  catchUp(): Backlog | undefined {
    return this.current?.source?.catchUp();
  }

  /** Undefined if no task runs. */
  watermark(newest: Barrier): TaskWatermark | undefined {
    return this.current?.source?.watermark(newest);
  }

  async stop(): Promise<void> {
    if (this.current === undefined) return;
    if (!this.#isDiskFull) this.options.history.stopping();
    await this.ending((life) => this.shutDown(life));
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

  async removeEntry(): Promise<void> {
    await this.ending((life) => this.stopTask(life));
    this.entry = undefined;
  }

  async changeTopic(): Promise<void> {
    await this.removeEntry();
    this.#topic = this.#topic === "t" ? "u" : "t";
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
    this.#agentIds += 1;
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
  close(): Promise<void> {
    return this.crash();
  }

  writtenOffsets(): Promise<Offsets> {
    return writtenOffsets(this.dataDisk.memory.forProcess(), this.dataFolder);
  }

  writtenLosses(): Promise<readonly LossRecord[]> {
    return writtenLosses(this.dataDisk.memory.forProcess(), this.dataFolder);
  }

  audit(): Promise<void> {
    return checkWritten(this.dataDisk.memory.forProcess(), this.dataFolder);
  }

  protected abstract launch(): Promise<AgentLife>;
  protected abstract addEntry(entry: ModelEntry): Promise<void>;
  protected abstract stopTask(life: AgentLife): Promise<void>;
  protected abstract shutDown(life: AgentLife): Promise<void>;
  protected abstract kill(life: AgentLife): Promise<void>;

  protected get dataFolder(): string {
    return `${this.options.history.world.folder}.c`;
  }

  protected get identity(): string {
    // A host often gets an earlier address back.
    return `10.0.0.${2 - (this.#agentIds % 2)}`;
  }

  /** No task runs. */
  protected agentIdChanged(): Promise<void> {
    return Promise.resolve();
  }

  protected newDataDisk(memory?: MemoryDisk): DataDisk {
    const disk = new DataDisk(`${this.dataFolder}/${this.#disks++}`, memory);
    disk.owner = this.identity;
    return disk;
  }

  protected exited(): void {
    this.current = undefined;
    this.entry = undefined;
    this.wasDiskFull = false;
    this.sink.forget();
  }

  protected async begin({ sink, clock }: Pick<LifeOptions, "sink" | "clock">): Promise<AgentLife> {
    const { history, random } = this.options;
    const { chunkPoolBytes, openFilesMax, isWide, pollsDuringScan, flushIntervalMs } = history.settings;
    let life: AgentLife | undefined;
    life = await AgentLife.begin({
      ...{
        disk: this.dataDisk.forProcess(),
        logs: history.world.folder,
        bufferFolder: this.dataDisk.bufferFolder,
        logger: this.logger(() => life),
        clock,
        random,
        sink,
      },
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

  /** As in fleet-member.ts, the new owner is stored only after the new file IDs. */
  async #renewIds(life: AgentLife): Promise<void> {
    this.options.oracle.renewedIds(
      new Map(Array.from(life.checkpoints.all(), ({ id, offset }) => [id, offset])),
    );
    life.checkpoints.renewIds();
    await life.finish(life.checkpoints.persisted());
    if (life.checkpoints.failure === undefined) this.dataDisk.owner = this.identity;
  }
}

export class AtLeastOnceAgents extends Agents {
  readonly sink = new ModelSink({
    delivered: (delivery) => this.sent(delivery),
    settles: (delivery, outcome) => {
      this.options.transcript.push(`    acked ${delivery.file.id}:${delivery.from}-${delivery.to}`);
      this.options.oracle.acked(batchOf(delivery));
      this.records.acked(delivery, outcome);
    },
  });

  protected launch(): Promise<AgentLife> {
    return this.begin({ sink: this.sink, clock: this.options.clock });
  }

  protected async addEntry(entry: ModelEntry): Promise<void> {
    this.options.oracle.taskStarted(await this.writtenOffsets());
    this.current?.addEntry(configOf(entry));
  }

  protected stopTask(life: AgentLife): Promise<void> {
    return life.removeEntry();
  }

  protected shutDown(life: AgentLife): Promise<void> {
    return life.stop();
  }

  protected kill(life: AgentLife): Promise<void> {
    return life.die();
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

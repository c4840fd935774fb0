import { pino } from "pino";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import type { ManualClock } from "../../support/fakes/manual-clock.ts";
import { AgentLife, type LifeOptions, type ModelEntry } from "./agent-life.ts";
import { quickDisk } from "./data-folder.ts";
import type { History } from "./history.ts";
import { ModelSink, type Parcel, type SteeredSink } from "./model-sink.ts";
import { type Batch, type Offsets, type Oracle, show } from "./oracle.ts";
import { checkWritten, writtenOffsets } from "./written-accounts.ts";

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
  protected dataDisk = quickDisk();
  protected hasEntry = false;
  readonly #bufferFolders = new Map<object, string>();
  #topic: "t" | "u" = "t";
  #isDiskFull = false;
  /** Whether the running agent has ever found its data disk full. */
  protected wasDiskFull = false;

  constructor(options: AgentsOptions) {
    this.options = options;
  }

  /** Whether a task runs whose work counts. */
  get isShipping(): boolean {
    return this.hasEntry && this.current?.disk.isDead === false;
  }

  get canWrite(): boolean {
    return !this.#isDiskFull;
  }

  /** Starts an agent and adds the entry, unless they exist. */
  async start(): Promise<void> {
    const { world, settings } = this.options.history;
    this.current ??= await this.launch();
    this.setDiskFull(this.#isDiskFull);
    if (!this.hasEntry)
      await this.addEntry({ path: world.path(settings.glob), topic: this.#topic, from: settings.from });
    this.hasEntry = true;
  }

  async stop(): Promise<void> {
    if (this.current === undefined) return;
    if (!this.#isDiskFull) this.options.history.stopping();
    await this.ending((life) => this.shutDown(life));
    if (this.#isDiskFull) this.options.history.crashed();
    else this.options.history.stopped();
    this.exited();
  }

  async crash({ powerFailure = false }: { readonly powerFailure?: boolean } = {}): Promise<void> {
    if (this.current === undefined) return;
    await this.ending((life) => this.kill(life));
    if (powerFailure) this.dataDisk.crash({ random: this.options.random });
    this.options.history.crashed();
    this.exited();
  }

  async removeEntry(): Promise<void> {
    await this.ending((life) => this.stopTask(life));
    this.hasEntry = false;
  }

  async changeTopic(): Promise<void> {
    await this.removeEntry();
    this.#topic = this.#topic === "t" ? "u" : "t";
    await this.start();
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
    return writtenOffsets(this.dataDisk.forProcess(), this.dataFolder);
  }

  audit(): Promise<void> {
    return checkWritten(this.dataDisk.forProcess(), this.dataFolder);
  }

  protected abstract launch(): Promise<AgentLife>;
  protected abstract addEntry(entry: ModelEntry): Promise<void>;
  protected abstract stopTask(life: AgentLife): Promise<void>;
  protected abstract shutDown(life: AgentLife): Promise<void>;
  protected abstract kill(life: AgentLife): Promise<void>;

  protected get dataFolder(): string {
    return `${this.options.history.world.folder}.c`;
  }

  /** Each data disk has its own. */
  protected get bufferFolder(): string {
    const folder = this.#bufferFolders.get(this.dataDisk) ?? `${this.dataFolder}/${this.#bufferFolders.size}`;
    this.#bufferFolders.set(this.dataDisk, folder);
    return folder;
  }

  protected exited(): void {
    this.current = undefined;
    this.hasEntry = false;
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
        bufferFolder: this.bufferFolder,
        logger: this.logger(() => life),
        clock,
        random,
        sink,
      },
      ...{ chunkPoolBytes, openFilesMax, isWide, pollsDuringScan, flushIntervalMs },
      activity: () => history.calls + this.sink.deliveries,
    });
    return life;
  }

  /** The oracle gets the loss records. Everything else only goes to the transcript. */
  protected logger(life: () => AgentLife | undefined): Logger {
    const { history, oracle, transcript } = this.options;
    const write = (line: string) => {
      // A killed process logs nothing while the simulation tears it down, nor does an earlier one.
      if (history.isEnding && this.current?.disk.isDead === true) return;
      if (life() !== undefined && life() !== this.current) return;
      const { level, time, msg, entry, topic, ...fields } = JSON.parse(line) as Record<string, unknown>;
      if (fields.loss !== undefined) oracle.reported(fields.loss as LossRecord);
      transcript.push(`    ${msg} ${JSON.stringify(fields)}`);
    };
    return pino({ base: null }, { write });
  }

  protected sent(parcel: Parcel): void {
    this.options.transcript.push(`    sent ${show(batchOf(parcel))} as ${parcel.file.path}`);
    this.options.oracle.sent(batchOf(parcel), parcel.file.path);
  }

  async ending(end: (life: AgentLife) => Promise<void>): Promise<void> {
    this.options.history.isEnding = true;
    if (this.current !== undefined) await end(this.current);
    this.options.history.isEnding = false;
  }
}

export class AtLeastOnceAgents extends Agents {
  readonly sink = new ModelSink({
    delivered: (parcel) => this.sent(parcel),
    settles: (parcel) => {
      this.options.transcript.push(`    acked ${parcel.file.id}:${parcel.from}-${parcel.to}`);
      this.options.oracle.acked(batchOf(parcel));
    },
  });

  protected launch(): Promise<AgentLife> {
    return this.begin({ sink: this.sink, clock: this.options.clock });
  }

  protected async addEntry(entry: ModelEntry): Promise<void> {
    this.options.oracle.taskStarted(await this.writtenOffsets());
    this.current?.addEntry(entry);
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

export function batchOf({ file, from, bytes }: Parcel): Batch {
  return { id: file.id, from, bytes };
}

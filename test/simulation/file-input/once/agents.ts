import { ALONE_MS } from "../../../../logagent/exactly-once/sessions.ts";
import type { Barrier, TaskWatermark } from "../../../../logagent/inputs/barrier.ts";
import type { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { ProcessClock } from "../../shared/world-clock.ts";
import type { AgentLife } from "../agent-life.ts";
import { Agents, batchOf } from "../agents.ts";
import type { DataDisk } from "../data-disk.ts";
import { copyOfFolder } from "../data-folder.ts";
import type { Offsets } from "../oracle.ts";
import type { ModelEntry } from "../records/entry.ts";
import type { ExactlyOnceOperation } from "../scenario.ts";
import { ModelLog } from "./model-log.ts";
import { ModelProducer, type Transaction } from "./model-producer.ts";
import { OnceLife, type OnceLifeParts } from "./once-life.ts";

const RESUME_WITHIN_MS = 2 * ALONE_MS;
const WAIT_STEP_MS = 1_000;

interface FrozenAgent {
  readonly once: OnceLife;
  readonly dataDisk: DataDisk;
  readonly entry: ModelEntry | undefined;
  readonly thawDescriptors: () => void;
}

/** Agents with an exactly-once entry. Their data directory may be lost or stale, and a frozen one may resume. */
export class ExactlyOnceAgents extends Agents {
  readonly sink: ModelLog = new ModelLog(
    { delivered: (lines) => this.sent(lines), committed: (transaction) => this.#committed(transaction) },
    this.options.random,
  );
  #once: OnceLife | undefined;
  #frozen: FrozenAgent | undefined;
  #backup: MemoryDisk | undefined;
  /** The agent has a new ID, and has not copied its checkpoints to the positions of that ID yet. */
  #awaitsPositions = false;
  /** The positions of the agent ID that is not in use. */
  #otherPositions: ReadonlyMap<string, Buffer> = new Map();

  override get isShipping(): boolean {
    // Without a session, only an agent that has not been replaced counts.
    const isOffline = this.current?.source !== undefined && !this.options.history.isFenced;
    return super.isShipping && (this.sink.hasSession || isOffline);
  }

  override get canRespond(): boolean {
    return super.canRespond && this.sink.hasSession;
  }

  /** File id → offset. A second position of an id is listed as "<id> again". The format is in logagent/state/README.md. */
  get positions(): Offsets {
    const offsets = new Map<string, number>();
    for (const value of this.sink.positions.values()) {
      const { file } = JSON.parse(`${value}`) as { file?: { id: string; offset: number } };
      if (file !== undefined) offsets.set(offsets.has(file.id) ? `${file.id} again` : file.id, file.offset);
    }
    return offsets;
  }

  async apply(op: ExactlyOnceOperation): Promise<void> {
    switch (op.op) {
      case "abort transaction":
        return this.sink.abort();
      case "lose session":
        return this.#loseSession();
      case "lose positions":
        this.#clearPositions();
        this.options.oracle.forgetReceived();
        return this.#loseSession();
      case "back up data":
        this.#backup = await copyOfFolder(this.dataDisk.memory, this.dataFolder);
        return;
      case "lose data":
      case "restore data":
        await this.crash();
        return this.#startWith(op.op === "restore data" ? this.#backup : undefined);
      case "freeze":
        return this.#freeze(op.sharesData === true);
      case "thaw":
        return this.#thaw();
    }
  }

  override async start(): Promise<void> {
    await super.start();
    for (let waitedMs = 0; this.#once?.parts.producer.state.kind === "closed"; waitedMs += WAIT_STEP_MS) {
      checkInvariant(
        "a fenced agent resumes when it is alone",
        waitedMs <= RESUME_WITHIN_MS,
        () => `${waitedMs} ms`,
      );
      this.options.clock.advance(WAIT_STEP_MS);
      await this.current?.rest();
    }
  }

  /** Call while the brokers are up. A fenced agent would otherwise notice only at its next transaction. */
  async ensureSession(): Promise<void> {
    await this.current?.rest();
    if (!this.sink.hasSession)
      this.sink.producer?.lose({ kind: "superseded", reason: "Another agent has taken over." });
    await this.current?.rest();
    await this.start();
  }

  override catchUp(): ReturnType<Agents["catchUp"]> {
    return this.#once?.task?.catchUp();
  }

  override watermark(newest: Barrier): TaskWatermark | undefined {
    return this.#once?.task?.watermark?.(newest);
  }

  override async close(): Promise<void> {
    await this.#thaw();
    await super.close();
  }

  /** A frozen agent would be another host from then on. */
  override async changeAgentId(): Promise<void> {
    if (this.#frozen === undefined) await super.changeAgentId();
  }

  protected async launch(): Promise<AgentLife> {
    const [producer, clock] = [new ModelProducer(this.sink), new ProcessClock(this.options.clock)];
    const life = await this.begin({ sink: producer, clock });
    this.#startSessions({ life, producer, clock });
    return life;
  }

  /** Each agent ID has its own producer and positions. */
  protected override async agentIdChanged(): Promise<void> {
    const once = this.#once;
    await once?.parts.producer.close();
    await this.ending(async () => once?.close());
    const restored = this.#otherPositions;
    this.#otherPositions = this.#clearPositions();
    for (const [key, value] of restored) this.sink.positions.set(key, value);
    this.#backup = undefined;
    this.#awaitsPositions = true;
    if (once !== undefined) this.#startSessions({ ...once.parts, producer: new ModelProducer(this.sink) });
  }

  protected async addEntry(entry: ModelEntry): Promise<void> {
    await this.#once?.addEntry(entry);
  }

  protected async stopTask(): Promise<void> {
    await this.#once?.removeEntry();
  }

  protected async shutDown(life: AgentLife): Promise<void> {
    await this.#once?.close();
    await life.stop();
  }

  protected async kill(life: AgentLife): Promise<void> {
    life.disk.dieAfter(0);
    await this.#once?.parts.producer.close();
    await life.die();
    await this.#once?.close();
  }

  protected override exited(): void {
    this.#once = undefined;
    super.exited();
  }

  #startSessions({ life, producer, clock }: Pick<OnceLifeParts, "life" | "producer" | "clock">): void {
    const { history, oracle, random } = this.options;
    const onSource = () => {
      history.isFenced &&= !this.sink.hasSession;
      oracle.taskStarted(this.positions);
    };
    const logger = this.logger(() => life);
    const { identity } = this;
    this.#once = new OnceLife({ life, identity, producer, facts: history, clock, random, logger, onSource });
    this.sink.producer = producer;
  }

  /** Returns what they were. */
  #clearPositions(): ReadonlyMap<string, Buffer> {
    // A commit that is on its way goes to the old positions.
    if (this.sink.producer !== undefined) this.sink.left(this.sink.producer);
    const cleared = new Map(this.sink.positions);
    this.sink.positions.clear();
    this.options.history.lostPositions();
    this.records.lostPositions();
    return cleared;
  }

  #committed({ deliveries, staged, writes }: Transaction): void {
    this.#awaitsPositions &&= staged.length === 0;
    for (const delivery of deliveries) this.records.acked(delivery, { isRejected: delivery.isRefused });
    const { oracle, transcript } = this.options;
    for (const { key, value } of writes) transcript.push(`    committed ${key} ${value ?? "deleted"}`);
    oracle.committed(deliveries.map(batchOf), this.positions);
  }

  #loseSession(): void {
    this.#once?.parts.producer.lose({ kind: "in-doubt", reason: "Only the topic knows what is committed." });
  }

  async #startWith(data: MemoryDisk | undefined): Promise<void> {
    this.dataDisk = this.newDataDisk(data && (await copyOfFolder(data, this.dataFolder)));
    this.#lostData();
    await this.start();
  }

  #lostData(): void {
    const { history, oracle } = this.options;
    history.lostData();
    oracle.lostJournal();
    this.records.lostData();
    if (this.#awaitsPositions) oracle.forgetReceived();
  }

  async #freeze(sharesData: boolean): Promise<void> {
    const { dataDisk, entry } = this;
    const once = this.#once;
    if (once === undefined || this.#frozen !== undefined || !this.sink.hasSession) return;
    once.parts.clock.freeze();
    this.sink.left(once.parts.producer);
    this.#frozen = { once, dataDisk, entry, thawDescriptors: this.options.history.freezeDescriptors() };
    this.exited();
    await this.#startWith(sharesData ? dataDisk.memory : undefined);
  }

  /** The old agent goes on as if nothing had happened, until it starts a transaction. */
  async #thaw(): Promise<void> {
    const frozen = this.#frozen;
    if (frozen === undefined) return;
    await this.crash();
    const { life, producer, clock } = frozen.once.parts;
    this.#frozen = undefined;
    this.#once = frozen.once;
    this.sink.producer = producer;
    this.current = life;
    this.dataDisk = frozen.dataDisk;
    this.entry = frozen.entry;
    frozen.thawDescriptors();
    this.options.history.isFenced = true;
    this.#lostData();
    clock.thaw();
    await life.rest();
  }
}

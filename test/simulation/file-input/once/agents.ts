import { ALONE_MS } from "../../../../logagent/exactly-once/sessions.ts";
import type { TailTask } from "../../../../logagent/inputs/file/input.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { ProcessClock } from "../../shared/world-clock.ts";
import type { AgentLife } from "../agent-life.ts";
import { Agents, batchOf } from "../agents.ts";
import type { DataDisk } from "../data-disk.ts";
import type { Offsets } from "../oracle.ts";
import type { ModelEntry } from "../records/entry.ts";
import type { ExactlyOnceOperation } from "../scenario.ts";
import { ModelLog } from "./model-log.ts";
import type { ModelProducer, Transaction } from "./model-producer.ts";

const RESUME_WITHIN_MS = 2 * ALONE_MS;
const WAIT_STEP_MS = 1_000;

interface FrozenAgent {
  readonly life: AgentLife;
  readonly clock: ProcessClock;
  readonly producer: ModelProducer;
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
  /** The clock of the running agent. */
  #clock = new ProcessClock(this.options.clock);
  #frozen: FrozenAgent | undefined;
  #backup: DataDisk | undefined;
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
        this.#backup = await this.copyOf(this.dataDisk);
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
    for (let waitedMs = 0; this.sink.producer?.state.kind === "closed"; waitedMs += WAIT_STEP_MS) {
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

  override async close(): Promise<void> {
    await this.#thaw();
    await super.close();
  }

  /** A frozen agent would be another host from then on. */
  override async changeAgentId(): Promise<void> {
    if (this.#frozen === undefined) await super.changeAgentId();
  }

  protected launch(): Promise<AgentLife> {
    this.#clock = new ProcessClock(this.options.clock);
    return this.begin({
      clock: this.#clock,
      newProducer: () => this.sink.connect(),
      onTask: (task) => this.#taskStarted(task),
    });
  }

  /** Each agent ID has its own producer and positions. */
  protected override async agentIdChanged(): Promise<void> {
    await this.sink.producer?.close();
    const restored = this.#otherPositions;
    this.#otherPositions = this.#clearPositions();
    for (const [key, value] of restored) this.sink.positions.set(key, value);
    this.#backup = undefined;
    this.#awaitsPositions = true;
  }

  protected override async kill(life: AgentLife): Promise<void> {
    life.disk.dieAfter(0);
    await this.sink.producer?.close();
    await life.die();
  }

  /** Each session has a tail task of its own, so the agent also starts and ends tasks by itself. */
  #taskStarted({ source }: TailTask): void {
    const { history, oracle } = this.options;
    history.isFenced &&= !this.sink.hasSession;
    oracle.taskStarted(this.positions);
    const close = source.close.bind(source);
    source.close = () => {
      const { isEnding } = history;
      history.isEnding = true;
      close();
      history.isEnding = isEnding;
    };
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
    oracle.committed(
      deliveries.map((one) => ({
        ...batchOf(one),
        to: one.to,
        isRejected: one.isRefused,
        records: one.records,
      })),
      this.positions,
    );
  }

  #loseSession(): void {
    this.sink.producer?.lose({ kind: "in-doubt", reason: "Only the topic knows what is committed." });
  }

  async #startWith(data: DataDisk | undefined): Promise<void> {
    this.dataDisk = data === undefined ? this.newDataDisk() : await this.copyOf(data);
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
    const { current: life, dataDisk, entry } = this;
    const { producer, hasSession } = this.sink;
    if (life === undefined || producer === undefined || this.#frozen !== undefined || !hasSession) return;
    this.#clock.freeze();
    this.sink.left(producer);
    this.#frozen = {
      life,
      producer,
      clock: this.#clock,
      dataDisk,
      entry,
      thawDescriptors: this.options.history.freezeDescriptors(),
    };
    this.exited();
    await this.#startWith(sharesData ? dataDisk : undefined);
  }

  /** The old agent goes on as if nothing had happened, until it starts a transaction. */
  async #thaw(): Promise<void> {
    const frozen = this.#frozen;
    if (frozen === undefined) return;
    await this.crash();
    const { life, producer, clock } = frozen;
    this.#frozen = undefined;
    this.#clock = clock;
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

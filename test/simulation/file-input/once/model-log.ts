import { untilAborted } from "../../../../base/async/abort.ts";
import type { Random } from "../../../../base/random.ts";
import type { Position, TopicStatus } from "../../../../logagent/outputs/output.ts";
import { waitingTopic } from "../../../support/fakes/waiting-topic.ts";
import { rejectionsOf, type SteeredSink } from "../model-sink.ts";
import { type Lines, ModelProducer, type Transaction } from "./model-producer.ts";

/** Judges what reaches the brokers. */
export interface LogJudge {
  /** The holder of the epoch has delivered them. */
  delivered(lines: Lines): void;
  /** `positions` has the writes of this transaction already. */
  committed(transaction: Transaction, positions: ReadonlyMap<string, Buffer>): void;
}

/** The brokers as a transactional sink shows them: what is committed, and who has the epoch. A transaction moves a stage at a time. */
export class ModelLog<Judge extends LogJudge = LogJudge> implements SteeredSink {
  /** The last committed value of each key. */
  readonly positions = new Map<string, Buffer>();
  readonly judge: Judge;
  deliveryCount = 0;
  /** Of the agent that runs. */
  producer: ModelProducer | undefined;
  readonly #random: Random;
  /** It has the epoch. */
  #holder: ModelProducer | undefined;
  /** While the brokers are away. */
  #door: PromiseWithResolvers<void> | undefined;

  constructor(judge: Judge, random: Random) {
    this.judge = judge;
    this.#random = random;
  }

  get deliveries(): readonly Lines[] {
    return this.producer?.deliveries ?? [];
  }

  get isOpen(): boolean {
    return this.#door === undefined;
  }

  /** Can the agent that runs commit anything? */
  get hasSession(): boolean {
    return this.producer !== undefined && this.producer === this.#holder;
  }

  /** A new producer for the agent that runs. */
  connect(): ModelProducer {
    this.producer = new ModelProducer(this);
    return this.producer;
  }

  async whenOpen(options: { readonly signal: AbortSignal }): Promise<void> {
    options.signal.throwIfAborted();
    while (this.#door !== undefined) await untilAborted(this.#door.promise, options);
  }

  /** The former holder is not told. */
  async fence(
    producer: ModelProducer,
    options: { readonly signal: AbortSignal },
  ): Promise<readonly Position[]> {
    await this.whenOpen(options);
    if (this.#holder !== undefined) this.left(this.#holder);
    this.#holder = producer;
    return [...this.positions].map(([key, value]) => ({ key: Buffer.from(key), value }));
  }

  /** A session ends. A commit that it has asked for may be there first. */
  left(producer: ModelProducer): void {
    if (producer !== this.#holder) return;
    if (producer.transaction?.stage === "asked" && this.#random.next() < 0.5)
      this.#commit(producer.transaction);
    this.#holder = undefined;
  }

  /** What a fenced agent sends reaches no reader, so the invariants of arrivals do not judge it. */
  delivered(producer: ModelProducer, delivery: Lines): void {
    this.deliveryCount += 1;
    if (producer === this.#holder) this.judge.delivered(delivery);
  }

  /** One stage. A transaction that begins takes the deliveries up to this index. */
  settle(index: number): void {
    this.#advance(index + 1);
  }

  settleAll(): void {
    while (this.producer?.hasWork === true && this.#door === undefined) this.#advance(this.deliveries.length);
  }

  /** Too late once the commit is asked for. */
  abort(): void {
    if (this.producer?.transaction?.stage === "written") this.producer.abort();
  }

  reject(index: number): void {
    this.abort();
    const delivery = this.deliveries[index];
    if (delivery === undefined || this.producer?.transaction !== undefined) return;
    delivery.isRefused = true;
    for (const { from, to, error } of rejectionsOf(delivery)) delivery.file.willReject?.(from, to, error);
  }

  /** The agent is dead. */
  forget(): void {
    this.producer = undefined;
  }

  async close(): Promise<void> {
    this.#door ??= Promise.withResolvers();
  }

  open(): void {
    this.#door?.resolve();
    this.#door = undefined;
  }

  topic(name: string): TopicStatus {
    if (this.#door === undefined) return { kind: "ready", warnings: [] };
    return waitingTopic(`Cannot deliver to topic ${name}: the brokers are away`);
  }

  #advance(count: number): void {
    const { producer } = this;
    if (producer?.hasWork !== true || this.#door !== undefined) return;
    const { transaction } = producer;
    if (transaction?.stage === "committed") producer.acknowledge();
    else if (!this.hasSession) producer.lose({ kind: "superseded", reason: "Another agent has taken over." });
    else if (transaction === undefined) producer.begin(count);
    else if (transaction.stage === "written") transaction.stage = "asked";
    else this.#commit(transaction);
  }

  #commit(transaction: Transaction): void {
    transaction.stage = "committed";
    for (const { key, value } of transaction.writes) {
      if (value === undefined) this.positions.delete(`${key}`);
      else this.positions.set(`${key}`, value);
    }
    this.judge.committed(transaction, this.positions);
  }
}

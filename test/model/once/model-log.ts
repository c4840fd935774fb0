import type { Random } from "../../../base/random.ts";
import { untilAborted } from "../../../base/until-aborted.ts";
import type { TopicStatus } from "../../../logagent/sink/port.ts";
import type { Position } from "../../../logagent/sink/transactional-port.ts";
import type { Arrivals } from "../arrivals.ts";
import type { Facts } from "../facts.ts";
import type { Parcel, SteeredSink } from "../model-sink.ts";
import { CommitLaws } from "./commit-laws.ts";
import type { Lines, ModelProducer, Transaction } from "./model-producer.ts";

/** The share of transactions that try a topic by itself. */
const TRIALS = 0.15;

/** The brokers as a transactional sink shows them: what is committed, and who has the epoch. A transaction moves a stage at a time. */
export class ModelLog implements SteeredSink {
  /** The last committed value of each key. */
  readonly positions = new Map<string, Buffer>();
  readonly laws: CommitLaws;
  deliveries = 0;
  /** Of the agent that runs. */
  producer: ModelProducer | undefined;
  /** It is called right before a session gets the positions. */
  onFence: (() => void) | undefined;
  readonly #facts: Facts;
  readonly #arrivals: Arrivals;
  readonly #random: Random;
  /** It has the epoch. */
  #holder: ModelProducer | undefined;
  /** While the brokers are away. */
  #door: PromiseWithResolvers<void> | undefined;

  constructor(facts: Facts, arrivals: Arrivals, random: Random) {
    this.#facts = facts;
    this.#arrivals = arrivals;
    this.#random = random;
    this.laws = new CommitLaws(facts, this.positions);
  }

  get parcels(): readonly Lines[] {
    return this.producer?.parcels ?? [];
  }

  /** Can the agent that runs commit anything? */
  get hasSession(): boolean {
    return this.producer !== undefined && this.producer === this.#holder;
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
    this.onFence?.();
    return [...this.positions].map(([key, value]) => ({ key: Buffer.from(key), value }));
  }

  /** A session ends. A commit that it has asked for may be there first. */
  left(producer: ModelProducer): void {
    if (producer !== this.#holder) return;
    if (producer.transaction?.stage === "asked" && this.#random.next() < 0.5)
      this.#commit(producer.transaction);
    this.#holder = undefined;
  }

  /** What a fenced agent sends reaches no reader, so the laws of arrivals do not judge it. */
  delivered(producer: ModelProducer, parcel: Lines): void {
    this.deliveries += 1;
    if (producer !== this.#holder) return;
    this.#facts.ids.resume(parcel.file.id);
    this.#arrivals.delivered(parcel, parcel.bytes);
  }

  /** One stage. A transaction that begins takes the parcels up to this index. */
  settle(index: number): void {
    this.#advance({ count: index + 1, isTrial: this.parcels.length > 0 && this.#random.next() < TRIALS });
  }

  settleAll(): void {
    while (this.producer?.hasWork === true && this.#door === undefined)
      this.#advance({ count: this.parcels.length, isTrial: false });
  }

  /** Too late once the commit is asked for. */
  abort(): void {
    if (this.producer?.transaction?.stage === "written") this.producer.abort();
  }

  reject(index: number): void {
    this.abort();
    const parcel = this.parcels[index];
    if (parcel !== undefined && this.producer?.transaction === undefined) parcel.isRefused = true;
  }

  /** The fate of each parcel is known by now. */
  forget(): readonly Parcel[] {
    return [];
  }

  /** The topic is deleted and made anew. */
  losePositions(): void {
    this.positions.clear();
    this.laws.positionsVanished();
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
    return { kind: "waiting", reason: `Cannot deliver to topic ${name}: the brokers are away`, sinceMs: 0 };
  }

  #advance(cut: { readonly count: number; readonly isTrial: boolean }): void {
    const { producer } = this;
    if (producer?.hasWork !== true || this.#door !== undefined) return;
    const { transaction } = producer;
    if (transaction?.stage === "committed") producer.acknowledge();
    else if (!this.hasSession) producer.lose({ kind: "superseded", reason: "Another agent has taken over." });
    else if (transaction === undefined) producer.begin(cut);
    else if (transaction.stage === "written") transaction.stage = "asked";
    else this.#commit(transaction);
  }

  #commit(transaction: Transaction): void {
    const { parcels, writes } = transaction;
    transaction.stage = "committed";
    for (const { key, value } of writes) {
      if (value === undefined) this.positions.delete(`${key}`);
      else this.positions.set(`${key}`, value);
      this.#facts.history.push(`    committed ${key} ${value ?? "deleted"}`);
    }
    for (const parcel of parcels) this.#arrivals.settles(parcel);
    this.#facts.watch(() => this.laws.committed(parcels));
  }
}

import assert from "node:assert/strict";
import type { Random } from "../../../../../base/random.ts";
import type { DeliveryError } from "../../../../../kafka/delivery-error.ts";
import { connectionError, protocolError } from "../../../../../kafka/errors.ts";
import { NO_PRODUCER, type ProducerState } from "../../../../../kafka/records/batch-header.ts";
import {
  IN_FLIGHT_MAX,
  RetryWindow,
  type Step,
} from "../../../../../logagent/outputs/batching/retry-window.ts";
import { NONE, SequenceLog } from "../kafka/sequence-log.ts";

type Lines = readonly number[];

interface Request {
  readonly attempt: number;
  readonly node: number;
  readonly partition: number;
  readonly stamp: ProducerState;
  readonly lines: Lines;
  /** The error code of the response, once the broker has handled the request. */
  code?: number;
}

const NODES = 3;
const UNKNOWN_TOPIC_OR_PARTITION = 3;
const NOT_LEADER = 6;
const REQUEST_TIMED_OUT = 7;
const MESSAGE_TOO_LARGE = 10;
const NOT_ENOUGH_REPLICAS = 19;
const NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20;
/** Every nth line is oversized while the topic's limit is at its lowest. */
const HUGE_EVERY = 17;

/** The anomalies that the faults so far permit. See docs/guides/consume.md. */
export interface AllowedAnomalies {
  /** Lines may be duplicated. */
  mayRepeat: boolean;
  /** The brokers lost acknowledged lines. */
  mayLoseSettled: boolean;
  /** Lines may be reordered. */
  mayReorder: boolean;
}

/**
 * A seeded simulation of one partition: a RetryWindow, a source that fills it, a lossy network and failing brokers.
 * A connection preserves order. A request on a broken connection may still reach its broker at any later time.
 */
export class WindowSimulation {
  readonly allowed: AllowedAnomalies = { mayRepeat: false, mayLoseSettled: false, mayReorder: false };
  readonly window: RetryWindow<Lines>;
  readonly #random: Random;
  readonly #isOld: boolean;
  #nowMs = 0;
  #log: SequenceLog<number>;
  #leader = 0;
  #believedLeader = 0;
  /** The number of batches that all in-sync replicas have. */
  #replicated = 0;
  /** Requests in flight, in order. */
  #wire: Request[] = [];
  /** Requests stranded on broken connections, in order within each connection. */
  #stranded: Request[][] = [];
  #nextLine = 0;
  #nextProducer = 1n;
  #linesMax = Number.POSITIVE_INFINITY;
  #partition = 0;
  #isDeleted = false;
  #heardOfDeletion = false;
  readonly #wasSplit = new Set<Lines>();
  readonly settled = new Set<number>();
  readonly dropped = new Set<number>();
  /** The lines of deleted topics. */
  readonly #deleted: number[] = [];
  faults = 0;

  constructor(random: Random, options: { readonly isIdempotent: boolean; readonly isOld: boolean }) {
    this.#random = random;
    this.#isOld = options.isOld;
    this.#log = new SequenceLog({ isOld: options.isOld });
    this.window = new RetryWindow({ isIdempotent: options.isIdempotent });
    if (!options.isIdempotent) this.allowed.mayRepeat = true;
  }

  /** Performs one random action. */
  step(): void {
    const dice = this.#random.next();
    if (dice < 0.2) this.#add();
    else if (dice < 0.55) this.#client();
    else if (dice < 0.72) this.#broker();
    else if (dice < 0.86) this.#respond();
    else if (dice < 0.9) this.#nowMs += this.#random.next() * 2_000;
    else this.#fault();
  }

  /** Stops injecting faults, and runs until every batch is settled. */
  finish(): void {
    this.#linesMax = Number.POSITIVE_INFINITY;
    for (let i = 0; this.window.size > 0; i++) {
      assert.ok(i < 10_000, `${this.window.size} batches are settled in the end`);
      while (this.#client()) this.#check();
      while (this.#wire.some(({ code }) => code === undefined)) this.#broker(true);
      while (this.#wire.length > 0) this.#respond();
      this.#createTopic();
      this.#nowMs += 60_000;
    }
    while (this.#stranded.length > 0) this.#deliverStranded();
  }

  /** Compares what arrived with what was sent. */
  verify(): void {
    const arrived = [...this.#deleted, ...this.#log.lines];
    const seen = new Set<number>();
    let highest = -1;
    for (const line of arrived) {
      // A dropped line can still arrive through an earlier attempt on a broken connection.
      if (this.dropped.has(line)) continue;
      if (seen.has(line)) assert.ok(this.allowed.mayRepeat, `line ${line} arrives once`);
      else if (!this.allowed.mayReorder)
        assert.ok(line > highest, `line ${line} arrives before line ${highest}`);
      seen.add(line);
      highest = Math.max(highest, line);
    }
    for (let line = 0; line < this.#nextLine; line++) {
      if (this.dropped.has(line)) continue;
      assert.ok(this.settled.has(line), `line ${line} is settled`);
      if (!seen.has(line)) assert.ok(this.allowed.mayLoseSettled, `line ${line} arrives`);
    }
  }

  #pick(count: number): number {
    return Math.floor(this.#random.next() * count);
  }

  #add(): void {
    const lines = Array.from({ length: 1 + this.#pick(4) }, () => this.#nextLine++);
    this.window.add(lines, lines.length);
  }

  get #now() {
    return { nowMs: this.#nowMs, random: this.#random };
  }

  /** Performs the window's next step. Returns false if that is to wait. */
  #client(): boolean {
    const step = this.window.next({ nowMs: this.#nowMs, partition: this.#partition });
    switch (step.kind) {
      case "send":
        this.#send(step);
        return true;
      case "init-producer":
        if (this.#random.next() < 0.2) this.window.stepFailed(protocolError(7, "no id"), this.#now);
        else this.window.setProducer({ producerId: this.#newId(step.isFresh), epoch: 0 });
        return true;
      case "fix":
        this.#split(step.batch);
        return true;
      case "wait":
        return false;
      default:
        return step satisfies never;
    }
  }

  #newId(isFresh: boolean): bigint {
    return isFresh ? ++this.#nextProducer : 1n;
  }

  #send({
    batch,
    attempt,
    partition,
    producer: stamp = NO_PRODUCER,
  }: Extract<Step<Lines>, { kind: "send" }>): void {
    this.#wire.push({ attempt, node: this.#believedLeader, partition, stamp, lines: batch });
    assert.ok(this.#wire.length <= IN_FLIGHT_MAX, `${this.#wire.length} batches are on their way`);
  }

  #split(batch: Lines): void {
    const half = batch.length >>> 1;
    this.#wasSplit.add(batch);
    if (this.#log.lines.includes(batch[0] ?? -1)) this.allowed.mayRepeat = true;
    if (half === 0) {
      for (const line of batch) this.dropped.add(line);
      this.window.replace(batch, []);
      return;
    }
    const parts = [batch.slice(0, half), batch.slice(half)];
    this.window.replace(
      batch,
      parts.map((lines) => ({ batch: lines, lines: lines.length })),
    );
  }

  /** A broker handles the next request on the connection. */
  #broker(isFaultFree = false): void {
    const request = this.#wire.find(({ code }) => code === undefined);
    if (request === undefined) return;
    request.code = this.#handle(request, isFaultFree);
  }

  #handle(request: Request, isFaultFree: boolean): number {
    if (this.#isDeleted || request.partition !== this.#partition) return UNKNOWN_TOPIC_OR_PARTITION;
    if (request.node !== this.#leader) return NOT_LEADER;
    const isHuge = request.lines.some((line) => line % HUGE_EVERY === 0);
    if (request.lines.length > this.#linesMax || (isHuge && this.#linesMax === 1)) {
      // Appended earlier, with the response lost, and now rejected as too large: the broker cannot deduplicate its
      // halves.
      if (this.#log.lines.includes(request.lines[0] ?? -1)) this.allowed.mayRepeat = true;
      return MESSAGE_TOO_LARGE;
    }
    const dice = isFaultFree ? 1 : this.#random.next();
    if (dice < 0.03) return NOT_ENOUGH_REPLICAS;
    // An old attempt of a batch that has since been split is appended whole: the broker cannot deduplicate its halves.
    if (this.#wasSplit.has(request.lines)) this.allowed.mayRepeat = true;
    const code = this.#log.append(request.stamp, request.lines);
    if (code !== NONE) return code;
    if (dice < 0.06) return REQUEST_TIMED_OUT;
    if (dice < 0.08) return NOT_ENOUGH_REPLICAS_AFTER_APPEND;
    this.#replicated = this.#log.batches;
    return NONE;
  }

  /** Delivers the next response on the connection. */
  #respond(): void {
    const [request] = this.#wire;
    if (request?.code === undefined) return;
    this.#wire.shift();
    this.#complete(request, request.code === NONE ? undefined : protocolError(request.code, "refused"));
    if (request.code === UNKNOWN_TOPIC_OR_PARTITION) this.#heardOfDeletion = true;
    if (request.code === NOT_LEADER) this.#believedLeader = this.#leader;
  }

  #complete(request: Request, error: DeliveryError | undefined): void {
    const { settled } = this.window.completed(request.attempt, error, this.#now);
    for (const line of settled.flat()) {
      assert.ok(!this.settled.has(line), `line ${line} is settled once`);
      this.settled.add(line);
    }
    this.#check();
  }

  /** Asserts that every settled line is durable now. */
  #check(): void {
    const there = new Set([...this.#deleted, ...this.#log.prefix(this.#replicated).lines]);
    for (const line of this.settled) {
      if (!there.has(line)) assert.ok(this.allowed.mayLoseSettled, `line ${line} is settled and durable`);
    }
  }

  #fault(): void {
    this.faults += 1;
    const dice = this.#random.next();
    if (dice < 0.3) this.#cutConnection();
    else if (dice < 0.5) this.#deliverStranded();
    else if (dice < 0.7) this.#moveLeader(this.#replicated);
    else if (dice < 0.75) this.#linesMax = [1, 2, Number.POSITIVE_INFINITY][this.#pick(3)] as number;
    else if (dice < 0.8) this.#believedLeader = this.#leader;
    else if (dice < 0.84) this.#rareFault();
    else this.#createTopic();
  }

  /** Injects a fault that is documented to cause duplicates or loss. */
  #rareFault(): void {
    const kind = this.#pick(4);
    if (kind === 0) this.#forgetProducers();
    else if (kind === 1) this.#fenceProducers();
    else if (kind === 2) this.#electUncleanly();
    else this.#deleteTopic();
  }

  /** A producer id expires only after a day of idleness, so nothing is in flight. */
  #forgetProducers(): void {
    if (this.window.size > 0 || this.#stranded.length > 0) return;
    this.#log.forgetProducers();
    this.allowed.mayRepeat = true;
  }

  #fenceProducers(): void {
    this.#log.fenceProducers();
    this.allowed.mayRepeat = true;
  }

  /** Acknowledged batches are lost, and may even reappear later from a broken connection. */
  #electUncleanly(): void {
    this.allowed.mayLoseSettled = true;
    this.allowed.mayRepeat = true;
    this.allowed.mayReorder = true;
    this.#moveLeader(this.#pick(this.#replicated + 1));
  }

  #cutConnection(): void {
    const broken = this.#wire;
    this.#wire = [];
    this.#stranded.push(broken.filter(({ code }) => code === undefined));
    for (const request of broken) this.#complete(request, connectionError("cut", new Error("ECONNRESET")));
  }

  /** A request from a broken connection reaches its broker late. */
  #deliverStranded(): void {
    const stranded = this.#stranded[this.#pick(this.#stranded.length)];
    const request = stranded?.shift();
    if (request !== undefined) this.#handle(request, true);
    this.#stranded = this.#stranded.filter((left) => left.length > 0);
  }

  /** A follower with at least `kept` batches becomes the leader. */
  #moveLeader(kept: number): void {
    const has = kept + this.#pick(this.#log.batches - kept + 1);
    this.#log = this.#log.prefix(has);
    this.#replicated = Math.min(has, this.#log.batches);
    this.#leader = (this.#leader + 1 + this.#pick(NODES - 1)) % NODES;
    this.#check();
  }

  #deleteTopic(): void {
    this.#isDeleted = true;
    this.#heardOfDeletion = false;
    this.#deleted.push(...this.#log.lines);
    this.#log = new SequenceLog({ isOld: this.#isOld });
    this.#replicated = 0;
    // Lines that were appended but not acknowledged are also sent to the recreated topic.
    this.allowed.mayRepeat = true;
  }

  /** Recreation takes longer than a round trip, so no request for the old topic reaches the new one. */
  #createTopic(): void {
    const isNoticed = this.#heardOfDeletion || this.window.size === 0;
    if (!this.#isDeleted || !isNoticed || this.#wire.length > 0) return;
    this.#isDeleted = false;
    this.#stranded = [];
    if (this.#random.next() < 0.5) this.#partition += 1;
  }
}

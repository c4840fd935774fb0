import type { Clock } from "../../../../base/async/clock.ts";
import type { Random } from "../../../../base/random.ts";
import type { PeerHandler, PeerTransport, SnapshotContent } from "../../../../store/peer/transport.ts";
import type { Message, SnapshotMessage } from "../../../../store/raft/types.ts";

/** A message is delayed by 1 ms to this value. */
const DELAY_MAX_MS = 8;
/** A peer counts as offline after this much silence. */
const SILENCE_MS = 300;

interface Packet {
  readonly dueMs: number;
  readonly deliver: () => void;
}

interface Endpoint {
  readonly handler: PeerHandler;
  readonly ended: Promise<void>;
  isEnded: boolean;
}

/** A simulated network. Messages are delayed, ordered per link, and lost on a cut link. */
export class MemoryNetwork {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #endpoints = new Map<bigint, Endpoint>();
  /** When each link was cut. */
  readonly #cuts = new Map<string, number>();
  /** The delivery time of the last message on each link. */
  readonly #lastDueMs = new Map<string, number>();
  #packets: Packet[] = [];
  /** Called for each sent message. Return false to drop it. */
  filter: (message: Message) => boolean = () => true;
  /** The number of completed snapshot transfers. */
  snapshots = 0;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  cutOneWay(from: bigint, to: bigint): void {
    this.#cuts.set(link(from, to), this.#clock.monotonicMs());
  }

  cut(a: bigint, b: bigint): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  heal(): void {
    this.#cuts.clear();
  }

  isCut(from: bigint, to: bigint): boolean {
    return this.#cuts.has(link(from, to));
  }

  /** False if the sender has exited, or the link has been cut for SILENCE_MS. */
  isReachable(from: bigint, at: bigint): boolean {
    const endpoint = this.#endpoints.get(from);
    const sinceMs = Math.min(
      ...[link(from, at), link(at, from)].map((key) => this.#cuts.get(key) ?? Infinity),
    );
    return endpoint?.isEnded === false && this.#clock.monotonicMs() - sinceMs < SILENCE_MS;
  }

  /** Delivers the messages that are due. */
  deliver(): void {
    const nowMs = this.#clock.monotonicMs();
    const due = this.#packets.filter(({ dueMs }) => dueMs <= nowMs);
    this.#packets = this.#packets.filter(({ dueMs }) => dueMs > nowMs);
    due.sort((a, b) => a.dueMs - b.dueMs);
    for (const { deliver } of due) deliver();
  }

  /** Registers a member until its process ends. */
  connect(id: bigint, handler: PeerHandler): { readonly transport: PeerTransport; end(): void } {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const endpoint = { handler, ended, isEnded: false };
    this.#endpoints.set(id, endpoint);
    return {
      transport: new MemoryTransport(this, { id, endpoint, clock: this.#clock }),
      end: () => {
        endpoint.isEnded = true;
        resolve();
      },
    };
  }

  find(from: bigint, to: bigint): Endpoint | undefined {
    const endpoint = this.#endpoints.get(to);
    return endpoint === undefined || endpoint.isEnded || this.isCut(from, to) ? undefined : endpoint;
  }

  /** Returns false if the sender can tell that the message is lost. */
  post(message: Message): boolean {
    const { from, to } = message;
    const endpoint = this.find(from, to);
    if (endpoint === undefined) return false;
    if (!this.filter(message)) return true;
    const key = link(from, to);
    const delayMs = 1 + Math.floor(this.#random.next() * DELAY_MAX_MS);
    const dueMs = Math.max(this.#clock.monotonicMs() + delayMs, this.#lastDueMs.get(key) ?? 0);
    this.#lastDueMs.set(key, dueMs);
    const deliver = () => {
      if (!endpoint.isEnded && !this.isCut(from, to)) endpoint.handler.receive(message);
    };
    this.#packets.push({ dueMs, deliver });
    return true;
  }
}

class MemoryTransport implements PeerTransport {
  readonly #network: MemoryNetwork;
  readonly #id: bigint;
  readonly #endpoint: Endpoint;
  readonly #clock: Clock;
  readonly #offline = new Set<bigint>();
  #peers: ReadonlySet<bigint> | undefined;

  constructor(
    network: MemoryNetwork,
    { id, endpoint, clock }: { readonly id: bigint; readonly endpoint: Endpoint; readonly clock: Clock },
  ) {
    this.#network = network;
    this.#id = id;
    this.#endpoint = endpoint;
    this.#clock = clock;
  }

  send(messages: readonly Message[]): void {
    if (this.#endpoint.isEnded) return;
    for (const message of messages) {
      const { to } = message;
      if (this.#knows(to) && this.#network.post(message)) this.#offline.delete(to);
      else this.#lost(to);
    }
  }

  async sendSnapshot(
    message: SnapshotMessage,
    { body }: SnapshotContent,
    { signal }: { readonly signal: AbortSignal },
  ): Promise<void> {
    const { to } = message;
    const chunks: Uint8Array[] = [];
    for await (const chunk of body) {
      await this.#clock.sleep(1, { signal });
      this.#requireConnected(to);
      chunks.push(chunk);
    }
    const endpoint = this.#requireConnected(to);
    const taken = endpoint.handler.receiveSnapshot(
      message,
      (async function* () {
        yield* chunks;
      })(),
    );
    await Promise.race([taken, endpoint.ended]);
    this.#requireConnected(to);
    this.#network.snapshots += 1;
  }

  setPeers(peers: ReadonlyMap<bigint, unknown>): void {
    this.#peers = new Set(peers.keys());
  }

  isActive(id: bigint): boolean {
    return this.#knows(id) && this.#network.isReachable(id, this.#id);
  }

  async close(): Promise<void> {
    this.#peers = new Set();
  }

  #requireConnected(to: bigint): Endpoint {
    const endpoint =
      this.#knows(to) && !this.#endpoint.isEnded ? this.#network.find(this.#id, to) : undefined;
    if (endpoint === undefined || this.#network.isCut(to, this.#id)) throw new Error("the connection broke");
    return endpoint;
  }

  #lost(to: bigint): void {
    if (this.#offline.has(to)) return;
    this.#offline.add(to);
    setImmediate(() => {
      if (!this.#endpoint.isEnded) this.#endpoint.handler.unreachable(to);
    });
  }

  #knows(id: bigint): boolean {
    return this.#peers?.has(id) ?? true;
  }
}

function link(from: bigint, to: bigint): string {
  return `${from} ${to}`;
}

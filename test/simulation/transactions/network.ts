import dns from "node:dns";
import { EventEmitter } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import { CodedError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import { FIRST_PORT } from "./broker/cluster.ts";
import { nameOf, serve } from "./broker/serve.ts";
import type { ProcessTime } from "./timeline.ts";
import type { World } from "./world.ts";

/** Faults that can hit a request. "cut off" models a proxy that resets the client but still forwards the request. */
const NETWORK_FAULTS = [
  "request lost",
  "request swallowed",
  "request late",
  "request late, and cut off",
  "request held, and cut off",
  "request repeated",
  "response lost",
  "response lost with its broker",
  "response swallowed",
  "response late",
] as const;
const LATE_MS = [20, 100, 400, 1_500, 5_000];
/** Broker outage durations. The longer one exceeds the agent's commit timeout. */
const OUTAGES_MS = [500, 20_000];
/** The probability that a held request arrives right after a Produce, where it does the most harm. */
const RELEASE_RATE = 0.25;
/** A normal sequence has a few hundred. */
const REQUESTS_MAX = 10_000;

export interface Client {
  /** Each process uses its own host name for the cluster, which identifies its connections. */
  readonly host: string;
  readonly time: ProcessTime;
}

/** Replaces `net.connect`, DNS and `setTimeout` with the model. Returns a function that restores them. */
export function replaceSockets(world: World, clientOf: (host: string) => Client | undefined): () => void {
  const real = { connect: net.connect, lookup: dns.promises.lookup, setTimeout };
  const set = ({ connect, lookup, setTimeout }: Record<keyof typeof real, unknown>) => {
    Object.assign(net, { connect });
    Object.assign(dns.promises, { lookup });
    Object.assign(globalThis, { setTimeout });
    syncBuiltinESMExports();
  };
  set({
    connect: ({ host, port }: { readonly host: string; readonly port: number }) => {
      const client = clientOf(host);
      invariant(client !== undefined, `${host} is a name of the model's cluster`);
      return new Link(world, client, port - FIRST_PORT);
    },
    lookup: (host: string) => Promise.resolve([{ address: host }]),
    // The dialer's timeouts use real time, and would wake a dead process during a later sequence.
    setTimeout: () => undefined,
  });
  return () => set(real);
}

/** A connection, with the subset of `net.Socket` that the agent uses. The broker handles its requests in order. */
class Link extends EventEmitter {
  readonly #world: World;
  readonly #client: Client;
  readonly #node: number;
  #parts: Buffer[] = [];
  #isClosed = false;
  /** New requests are dropped. */
  #isSevered = false;
  /** Requests in flight are dropped too. */
  #isBroken = false;
  #isMute = false;
  #lastRequestAtMs = 0;
  #lastResponseAtMs = 0;

  constructor(world: World, client: Client, node: number) {
    super();
    this.#world = world;
    this.#client = client;
    this.#node = node;
    world.timeline.after(world.latencyMs(), () => {
      if (world.offlineNodes.has(node)) this.#fail("ECONNREFUSED");
      else this.#deliver(() => this.emit("connect"));
    });
  }

  setKeepAlive(): this {
    return this;
  }

  cork(): void {
    this.#parts = [];
  }

  write(part: Buffer): void {
    this.#parts.push(part);
  }

  uncork(): void {
    const frame = Buffer.concat(this.#parts);
    if (!this.#isClosed) this.#client.time.whenAwake(() => this.#send(frame));
  }

  /** Requests in flight still reach the broker. */
  destroy(error?: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    process.nextTick(() => {
      if (error !== undefined && this.listenerCount("error") > 0) this.emit("error", error);
      this.emit("close");
    });
  }

  #send(frame: Buffer): void {
    const world = this.#world;
    const { timeline, rng } = world;
    if (this.#isSevered) return;
    const fault = this.#pickFault(frame);
    const lateMs = fault === undefined ? 0 : rng.below(rng.pick(LATE_MS));
    if (fault !== undefined) world.note(fault, () => `${this.#client.host} ${nameOf(frame)}, ${lateMs} ms`);
    if (fault === "request lost" || fault?.endsWith("cut off")) this.#fail("ECONNRESET");
    this.#isSevered ||= fault === "request swallowed";
    if (fault === "request lost" || fault === "request swallowed") return;
    if (fault === "request repeated") timeline.after(lateMs, () => this.#serve(frame));
    const delayMs = world.latencyMs() + (fault?.startsWith("request late") ? lateMs : 0);
    const transferMs = Math.floor(frame.length / (world.linkBytesPerMs ?? Number.POSITIVE_INFINITY));
    this.#lastRequestAtMs = Math.max(this.#lastRequestAtMs, timeline.nowMs + delayMs) + transferMs;
    timeline.after(this.#lastRequestAtMs - timeline.nowMs, () => {
      if (fault === "request held, and cut off")
        return void world.heldRequests.push(() => this.#serve(frame));
      const served = this.#serve(frame);
      if (nameOf(frame) === "Produce" && rng.chance(RELEASE_RATE)) world.heldRequests.shift()?.();
      if (fault === "response lost with its broker") world.takeOffline(this.#node, rng.pick(OUTAGES_MS));
      this.#isMute ||= fault === "response swallowed";
      if (served === undefined || fault?.startsWith("response lost")) this.#fail("ECONNRESET");
      else if (!this.#isMute)
        this.#respond(served.frame, served.waitMs + (fault === "response late" ? lateMs : 0));
    });
  }

  /**
   * TCP does not duplicate requests, so duplicates that the client is unaware of are injected only with transaction
   * version 2. Before that, a broker applies a duplicate EndTxn to the next transaction, and no client can prevent it.
   */
  #pickFault(frame: Buffer): (typeof NETWORK_FAULTS)[number] | undefined {
    const { rng, faultRates, cluster } = this.#world;
    if (!rng.chance(faultRates.network * (nameOf(frame) === "EndTxn" ? 3 : 1))) return undefined;
    const fault = rng.pick(NETWORK_FAULTS);
    return fault === "request repeated" && cluster.release.transactionVersion < 2
      ? "request late, and cut off"
      : fault;
  }

  #serve(frame: Buffer) {
    const world = this.#world;
    const { host } = this.#client;
    // Once a connection has lost a request, it must lose all later ones.
    if (world.offlineNodes.has(this.#node)) this.#isBroken = true;
    if (this.#isBroken) return undefined;
    const served = serve(world.cluster, frame, { node: this.#node, host });
    world.note("request", () => `${host} to ${this.#node}: ${served.format()}`);
    const requests = world.counts.get("request") ?? 0;
    checkInvariant("no agent floods the brokers", requests <= REQUESTS_MAX, () => `${requests} requests`);
    return served;
  }

  #respond(frame: Buffer, extraMs: number): void {
    const { timeline } = this.#world;
    this.#lastResponseAtMs = Math.max(
      this.#lastResponseAtMs,
      timeline.nowMs + this.#world.latencyMs() + extraMs,
    );
    timeline.after(this.#lastResponseAtMs - timeline.nowMs, () =>
      this.#deliver(() => this.emit("data", frame)),
    );
  }

  #fail(code: string): void {
    this.#isSevered = true;
    this.#isMute = true;
    const fail = () => this.destroy(new CodedError(code, `the model says ${code}`));
    this.#world.timeline.after(this.#world.latencyMs(), () => this.#deliver(fail));
  }

  #deliver(act: () => void): void {
    this.#client.time.whenAwake(() => {
      if (!this.#isClosed) act();
    });
  }
}

import dns from "node:dns";
import { EventEmitter } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import { CodedError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import { hold } from "../../support/simulation/violation.ts";
import { FIRST_PORT } from "./broker/cluster.ts";
import { nameOf, serve } from "./broker/serve.ts";
import type { ProcessTime } from "./timeline.ts";
import type { World } from "./world.ts";

/** What may befall a request. A proxy that has cut off its client may still pass on what it has. */
const MISHAPS = [
  "request lost",
  "request swallowed",
  "request late",
  "request late, and cut off",
  "request held, and cut off",
  "request repeated",
  "answer lost",
  "answer lost with its broker",
  "answer swallowed",
  "answer late",
] as const;
const LATE_MS = [20, 100, 400, 1_500, 5_000];
/** The longer one outlasts the agent's patience with a commit. */
const AWAY_MS = [500, 20_000];
/** The chance that a held request arrives right behind a Produce, where it does the most harm. */
const RELEASE = 0.25;
/** A sequence has some hundreds. */
const REQUESTS_MAX = 10_000;

export interface Client {
  /** Each process has a name of its own for the cluster. */
  readonly host: string;
  readonly time: ProcessTime;
}

/** Replaces `net.connect` and DNS with the model, so that nothing real is used. Returns the function that undoes this. */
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
    // The dialer's timeouts run in real time. They would wake a dead process in a later sequence.
    setTimeout: () => undefined,
  });
  return () => set(real);
}

/** One connection, with as much of a socket as the agent uses. A broker handles its requests one after another. */
class Link extends EventEmitter {
  readonly #world: World;
  readonly #client: Client;
  readonly #node: number;
  #parts: Buffer[] = [];
  #isClosed = false;
  /** Nothing that is sent from now on arrives. */
  #isSevered = false;
  /** Nothing arrives any more, not even what is on its way. */
  #isBroken = false;
  #isMute = false;
  #lastRequestAtMs = 0;
  #lastAnswerAtMs = 0;

  constructor(world: World, client: Client, node: number) {
    super();
    this.#world = world;
    this.#client = client;
    this.#node = node;
    world.timeline.after(world.latencyMs(), () => {
      if (world.nodesAway.has(node)) this.#fail("ECONNREFUSED");
      else this.#tell(() => this.emit("connect"));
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

  /** What is on its way arrives all the same. */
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
    const { timeline, dice } = world;
    if (this.#isSevered) return;
    const mishap = this.#mishapOf(frame);
    const lateMs = mishap === undefined ? 0 : dice.below(dice.pick(LATE_MS));
    if (mishap !== undefined) world.note(mishap, () => `${this.#client.host} ${nameOf(frame)}, ${lateMs} ms`);
    if (mishap === "request lost" || mishap?.endsWith("cut off")) this.#fail("ECONNRESET");
    this.#isSevered ||= mishap === "request swallowed";
    if (mishap === "request lost" || mishap === "request swallowed") return;
    if (mishap === "request repeated") timeline.after(lateMs, () => this.#serve(frame));
    const delayMs = world.latencyMs() + (mishap?.startsWith("request late") ? lateMs : 0);
    this.#lastRequestAtMs = Math.max(this.#lastRequestAtMs, timeline.nowMs + delayMs);
    timeline.after(this.#lastRequestAtMs - timeline.nowMs, () => {
      if (mishap === "request held, and cut off")
        return void world.heldRequests.push(() => this.#serve(frame));
      const served = this.#serve(frame);
      if (nameOf(frame) === "Produce" && dice.chance(RELEASE)) world.heldRequests.shift()?.();
      if (mishap === "answer lost with its broker") world.takeAway(this.#node, dice.pick(AWAY_MS));
      this.#isMute ||= mishap === "answer swallowed";
      if (served === undefined || mishap?.startsWith("answer lost")) this.#fail("ECONNRESET");
      else if (!this.#isMute)
        this.#answer(served.frame, served.waitMs + (mishap === "answer late" ? lateMs : 0));
    });
  }

  /**
   * TCP repeats nothing, so a repeat is mostly the agent's own. One that the agent can't know of is left to transaction version 2.
   * Before that, a broker takes a second EndTxn for the end of the next transaction, whatever a client does.
   */
  #mishapOf(frame: Buffer): (typeof MISHAPS)[number] | undefined {
    const { dice, weather, cluster } = this.#world;
    if (!dice.chance(weather.mishaps * (nameOf(frame) === "EndTxn" ? 3 : 1))) return undefined;
    const mishap = dice.pick(MISHAPS);
    return mishap === "request repeated" && cluster.release.transactionVersion < 2
      ? "request late, and cut off"
      : mishap;
  }

  #serve(frame: Buffer) {
    const world = this.#world;
    const { host } = this.#client;
    // Of a connection that has lost a request, no later one arrives.
    if (world.nodesAway.has(this.#node)) this.#isBroken = true;
    if (this.#isBroken) return undefined;
    const served = serve(world.cluster, frame, { node: this.#node, host });
    world.note("request", () => `${host} to ${this.#node}: ${served.tell()}`);
    const requests = world.counts.get("request") ?? 0;
    hold("no agent floods the brokers", requests <= REQUESTS_MAX, () => `${requests} requests`);
    return served;
  }

  #answer(frame: Buffer, extraMs: number): void {
    const { timeline } = this.#world;
    this.#lastAnswerAtMs = Math.max(this.#lastAnswerAtMs, timeline.nowMs + this.#world.latencyMs() + extraMs);
    timeline.after(this.#lastAnswerAtMs - timeline.nowMs, () => this.#tell(() => this.emit("data", frame)));
  }

  #fail(code: string): void {
    this.#isSevered = true;
    this.#isMute = true;
    const fail = () => this.destroy(new CodedError(code, `the model says ${code}`));
    this.#world.timeline.after(this.#world.latencyMs(), () => this.#tell(fail));
  }

  #tell(act: () => void): void {
    this.#client.time.whenAwake(() => {
      if (!this.#isClosed) act();
    });
  }
}

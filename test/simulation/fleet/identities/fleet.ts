import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Random } from "../../../../base/random.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { History } from "../store/history.ts";
import type { Server } from "./server.ts";
import { type Environment, SimAgent } from "./sim-agent.ts";

/** A few machines, their agents and a store, on one simulated clock. */
export class Fleet implements Environment {
  readonly clock = new ManualClock();
  readonly random: Random;
  readonly servers: Server[] = [];
  readonly agents = new Set<SimAgent>();
  /** The event log, for failure reports. */
  readonly scenario: string[] = [];
  /** The machine of each renewal of file IDs. */
  readonly renewals: Server[] = [];
  store = new History();
  backup = new History();
  /** The machine that shipped each `pos`. */
  readonly #owners = new Map<string, Server>();
  readonly #texts = new Map<string, string>();
  readonly #partitions = new Map<Server, string>();
  #failure: unknown;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  get linesShipped(): number {
    return this.#owners.size;
  }

  pick<T>(among: readonly T[]): T {
    const picked = among[Math.floor(this.random.next() * among.length)];
    assert.ok(picked !== undefined);
    return picked;
  }

  agentsOn(server: Server): readonly SimAgent[] {
    return [...this.agents].filter((agent) => agent.server === server);
  }

  async start(server: Server): Promise<void> {
    this.agents.add(await SimAgent.start(server, this));
  }

  kill(agent: SimAgent): void {
    agent.kill();
    this.agents.delete(agent);
  }

  async stop(agent: SimAgent): Promise<void> {
    agent.stop().then(
      () => this.agents.delete(agent),
      (error) => this.failed(error),
    );
    for (let seconds = 0; this.agents.has(agent); seconds += 1) {
      checkInvariant("an agent stops when it is told to", seconds < 15, () => agent.server.name);
      await this.pass(1);
    }
  }

  async pass(seconds: number): Promise<void> {
    for (let passed = 0; ; passed += 1) {
      for (const agent of this.agents) agent.link.check();
      await nextTurn();
      for (const agent of this.agents) agent.ship();
      if (this.#failure !== undefined) throw this.#failure;
      if (passed === seconds) return await nextTurn();
      this.clock.advance(1_000);
      this.store.pass(1);
    }
  }

  shipped({ pos, text, server, sender }: Parameters<Environment["shipped"]>[0]): void {
    const owner = this.#owners.get(pos) ?? server;
    checkInvariant("a pos has one owner", owner === server, () => `${pos}: ${owner.name} and ${server.name}`);
    this.#owners.set(pos, server);
    const first = this.#texts.get(pos) ?? text;
    checkInvariant("a pos has one line", first === text, () => `${pos}: ${first} and ${text}`);
    this.#texts.set(pos, text);
    if (sender.partitionBy === "127.0.0.1" || server.hadTwoAgents || server.hasMoved) return;
    const before = this.#partitions.get(server) ?? sender.partitionBy;
    checkInvariant(
      "a machine keeps its partitions",
      before === sender.partitionBy,
      () => `${server.name}: ${before}, then ${sender.partitionBy}`,
    );
    this.#partitions.set(server, before);
  }

  renewed(server: Server): void {
    this.renewals.push(server);
  }

  failed(error: unknown): void {
    this.#failure ??= error;
  }
}

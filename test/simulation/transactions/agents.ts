import { SimAgent } from "./sim-agent.ts";
import type { World } from "./world.ts";

/** All agent processes of a sequence, including dead ones. */
export class Agents {
  readonly all: SimAgent[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get living(): readonly SimAgent[] {
    return this.all.filter(({ isAlive }) => isAlive);
  }

  get awake(): readonly SimAgent[] {
    return this.all.filter(({ isAwake }) => isAwake);
  }

  of(identity: string): readonly SimAgent[] {
    return this.living.filter((agent) => agent.identity === identity);
  }

  start(identity: string): SimAgent {
    const agent = new SimAgent(this.#world, { identity, host: `p${this.all.length}.invalid` });
    for (const rival of this.of(identity)) {
      rival.hasHadRival = true;
      agent.hasHadRival = true;
    }
    this.all.push(agent);
    this.#world.note("start", () => `${agent.host} as ${identity}`);
    agent.open();
    return agent;
  }

  ship(): void {
    for (const agent of this.all) agent.ship();
  }
}

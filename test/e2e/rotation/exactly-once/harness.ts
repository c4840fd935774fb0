import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { eventually } from "../../../support/process.ts";
import { Agent, type AgentOptions } from "./agent.ts";
import type { AgentFault, Cut } from "./plan.ts";

/** How long a fault waits for the agent to ship. After that it is injected anyway. */
const FAULT_WAIT_MS = 120_000;
const POLL_MS = 250;
/** Minimum time for which a zombie and its successor run concurrently. */
const SIDE_BY_SIDE_MS = 1_500;

/** Counters of effective faults. Each is incremented only under the condition noted. */
const NO_FAULTS = {
  agentKills: 0,
  /** The killed incarnation had acknowledged lines. */
  killsWhileShipping: 0,
  /** The proxy had a connection. */
  networkCuts: 0,
  /** The folder had file checkpoints. */
  lostFolders: 0,
  /** The restored checkpoints were not the newest. */
  staleFolders: 0,
  /** The zombie had shipped, and so had its successor by the time the zombie resumed. */
  zombies: 0,
};

/** Injects faults into the agents that share one identity, and into their network. */
export class Harness implements AsyncDisposable {
  readonly faults = { ...NO_FAULTS };
  readonly agents: Agent[] = [];
  readonly #options: AgentOptions;
  readonly #proxy: TcpProxy;
  readonly #backup: string;
  #backedUp: string | undefined;
  #current: Agent | undefined;

  constructor(options: AgentOptions, proxy: TcpProxy) {
    this.#options = options;
    this.#proxy = proxy;
    this.#backup = path.join(options.folder, "backup");
  }

  /** The target of the next fault. */
  get current(): Agent {
    if (this.#current === undefined) throw new Error("The harness has not begun");
    return this.#current;
  }

  async begin(): Promise<void> {
    this.#current = await this.#newAgent();
    await this.#current.start();
  }

  /** Copies the data folder, for later use by the "stale folder" fault. */
  backUp(): Promise<void> {
    const agent = this.current;
    return whileStopped(agent.pid, async () => {
      agent.copyFolder(this.#backup);
      this.#backedUp = agent.checkpoints();
    });
  }

  /** Appends to `events.log`, with a timestamp that can be matched to the agents' logs. */
  note(event: string): void {
    appendFileSync(path.join(this.#options.folder, "events.log"), `${new Date().toISOString()} ${event}\n`);
  }

  async hit(fault: AgentFault): Promise<void> {
    const agent = this.current;
    if (!fault.isEarly) await untilShipping(agent);
    await sleep(fault.afterMs);
    if (!agent.isRunning) return;
    if (fault.kind === "zombie") return this.#wakeZombie(agent, fault);
    // Wait for new checkpoints, so that a lost folder matters and the backup is really stale.
    const hasMovedOn = () => ![undefined, this.#backedUp].includes(agent.checkpoints());
    if (fault.kind !== "kill" && !fault.isEarly) await until(agent, hasMovedOn);
    await this.#kill(agent);
    const newest = agent.checkpoints();
    if (fault.kind === "lost folder") {
      agent.replaceFolder();
      if (newest !== undefined) this.faults.lostFolders += 1;
    } else if (fault.kind === "stale folder") {
      agent.replaceFolder(this.#backup);
      if (agent.checkpoints() !== newest) this.faults.staleFolders += 1;
    }
    this.note(`start after ${fault.kind}`);
    await agent.start();
  }

  async cut({ kind, afterMs, forMs }: Cut): Promise<void> {
    const proxy = this.#proxy;
    await sleep(afterMs);
    const closedBefore = proxy.closedByClient;
    this.note(`network: ${kind}`);
    if (kind === "break") proxy.cut({ refuse: true });
    else if (kind === "hang") proxy.hang();
    else proxy.isMute = true;
    await sleep(forMs);
    if (proxy.accepted > closedBefore) this.faults.networkCuts += 1;
    // A connection that has lost bytes cannot continue.
    if (kind === "mute") proxy.cut();
    proxy.isMute = false;
    proxy.heal();
    this.note("network: whole");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.agents.map((agent) => agent.kill()));
  }

  async #wakeZombie(zombie: Agent, fault: AgentFault & { readonly kind: "zombie" }): Promise<void> {
    const successor = await this.#newAgent();
    const hadShipped = await hasShipped(zombie);
    await whileStopped(zombie.pid, async () => {
      this.note(`SIGSTOP, and a successor starts with ${fault.successorHas}`);
      if (fault.successorHas === "a copy") zombie.copyFolder(successor.dataDir);
      await successor.start();
      if ((await untilShipping(successor)) && hadShipped) this.faults.zombies += 1;
    });
    this.note("SIGCONT");
    await sleep(SIDE_BY_SIDE_MS);
    this.#current = fault.dies === "successor" ? zombie : successor;
    if (fault.dies !== "nobody") await this.#kill(fault.dies === "zombie" ? zombie : successor);
  }

  async #kill(agent: Agent): Promise<void> {
    if (await hasShipped(agent)) this.faults.killsWhileShipping += 1;
    await agent.kill();
    this.faults.agentKills += 1;
    this.note(`SIGKILL of agent-${this.agents.indexOf(agent)}`);
  }

  async #newAgent(): Promise<Agent> {
    const folder = path.join(this.#options.folder, `agent-${this.agents.length}`);
    mkdirSync(folder);
    const agent = await Agent.prepare({ ...this.#options, folder });
    this.agents.push(agent);
    return agent;
  }
}

async function hasShipped(agent: Agent): Promise<boolean> {
  return ((await agent.metric("logagent_lines_acked_total")) ?? 0) > 0;
}

function untilShipping(agent: Agent): Promise<boolean> {
  return until(agent, () => hasShipped(agent));
}

/** Returns false if the agent exits or FAULT_WAIT_MS passes first. */
async function until(agent: Agent, isSo: () => boolean | Promise<boolean>): Promise<boolean> {
  const endMs = performance.now() + FAULT_WAIT_MS;
  while (!(await isSo())) {
    if (performance.now() >= endMs || !agent.isRunning) return false;
    await sleep(POLL_MS);
  }
  return true;
}

/** Runs `work` while a process is paused by SIGSTOP. */
export async function whileStopped<T>(pid: number, work: () => Promise<T>): Promise<T> {
  process.kill(pid, "SIGSTOP");
  try {
    await eventually(() => assert.match(readFileSync(`/proc/${pid}/stat`, "latin1"), /\) T /), {
      intervalMs: 2,
    });
    return await work();
  } finally {
    process.kill(pid, "SIGCONT");
  }
}

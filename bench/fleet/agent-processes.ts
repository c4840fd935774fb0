import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { hostsOf, logOnEachHost } from "../../scripts/demo/fleet/hosts.ts";
import { eventually, type RunningProcess, startProcess } from "../../test/support/process.ts";
import { usageOf } from "../runner/usage.ts";
import type { Cluster } from "../store/cluster.ts";

export const PREFIX = "/logagent";
/** The log files of each host. */
const LOG_NAMES = ["access", "error", "app", "audit"] as const;
const SCRIPTS = {
  light: join(import.meta.dirname, "light-agents.ts"),
  whole: join(import.meta.dirname, "../../scripts/demo/fleet/simulated-agents.ts"),
};
/** Limits open files: each agent has a socket, and a whole agent has about a dozen files too. */
const AGENTS_PER_PROCESS_MAX = 2_500;
/** How many characters of its log to print when a process exits unexpectedly. */
const SHOWN_MAX = 4_000;

export interface Fleet {
  readonly kind: keyof typeof SCRIPTS;
  readonly size: number;
}

/** Simulated agents, spread over at least one process per core. Their folders are inside the cluster's. */
export class AgentProcesses implements AsyncDisposable {
  readonly #processes: readonly RunningProcess[];
  #isClosed = false;

  private constructor(processes: readonly RunningProcess[]) {
    this.#processes = processes;
    for (const one of processes)
      void one.exited.then((exit) => {
        if (!this.#isClosed)
          console.error("A process of agents has ended:", exit, one.output().slice(-SHOWN_MAX));
      });
  }

  static async start(cluster: Cluster, { kind, size }: Fleet): Promise<AgentProcesses> {
    const { folder } = cluster;
    for (const { logs } of kind === "whole" ? hostsOf(folder, size) : []) {
      mkdirSync(logs, { recursive: true });
      for (const name of LOG_NAMES) writeFileSync(join(logs, `${name}.log`), "a first line\n");
    }
    const count = Math.max(Math.min(size, availableParallelism()), Math.ceil(size / AGENTS_PER_PROCESS_MAX));
    const edge = (i: number) => String(Math.floor((size * i) / count));
    const start = (_: unknown, i: number) =>
      startProcess(process.execPath, [SCRIPTS[kind], folder, endpointOf(cluster), edge(i), edge(i + 1)]);
    return new AgentProcesses(await Promise.all(Array.from({ length: count }, start)));
  }

  get cpuSeconds(): number {
    return this.#processes.reduce((sum, { pid }) => sum + usageOf(pid).cpuSeconds, 0);
  }

  /** Returns the agents' log records with this message. */
  logged(
    message: string,
  ): readonly { readonly host: string; readonly time: string; readonly revision?: number }[] {
    const lines = this.#processes.flatMap((one) => one.output().split("\n"));
    return lines.filter((line) => line.endsWith(`"msg":"${message}"}`)).map((line) => JSON.parse(line));
  }

  /** Resolves once `count` agents are running their first config. */
  async ready(count: number): Promise<void> {
    const limits = { timeoutMs: 600_000, intervalMs: 1_000 };
    await eventually(() => assert.equal(this.logged("agent is ready").length, count), limits);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#processes.map((one) => one.kill()));
  }
}

export function endpointOf(cluster: Cluster): string {
  return `http://127.0.0.1:${cluster.members[0]?.port}`;
}

/** Returns one entry per log file. Light agents get realistic paths that do not exist. */
export function entriesOf({ folder }: Cluster, kind: Fleet["kind"]) {
  return LOG_NAMES.map((name) => ({
    path: kind === "whole" ? logOnEachHost(folder, `${name}.log`) : `/var/log/shop/${name}.log`,
    topic: `${name}_log`,
  }));
}

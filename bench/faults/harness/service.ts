import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, type RunningProcess } from "../../../test/support/process.ts";
import type { Job, Shipper } from "./shippers.ts";

const RESTART_MS = 2_000;
const STOP_TIMEOUT_MS = 30_000;

/** A shipper as a service manager keeps it: if it ends by itself, it is started again. */
export class Service {
  crashes = 0;
  peakMiB = 0;
  readonly #shipper: Shipper;
  readonly #job: Omit<Job, "logFile">;
  #starts = 0;
  #running: Promise<RunningProcess> | undefined;

  constructor(shipper: Shipper, job: Omit<Job, "logFile">) {
    this.#shipper = shipper;
    this.#job = job;
  }

  async start(): Promise<void> {
    this.#starts += 1;
    const logFile = join(this.#job.folder, `output-${this.#starts}.txt`);
    const running = this.#shipper.start({ ...this.#job, logFile });
    this.#running = running;
    void (await running).exited.then(() => {
      if (this.#running !== running) return;
      this.crashes += 1;
      setTimeout(() => this.#running === running && this.start(), RESTART_MS);
    });
  }

  async stop(): Promise<void> {
    await (await this.#release())?.stop({ timeoutMs: STOP_TIMEOUT_MS });
  }

  async kill(): Promise<void> {
    await (await this.#release())?.kill();
  }

  /** The shipper gets no CPU meanwhile. So all of `work` falls between two of its looks, however fast it is. */
  async heldStill(work: () => Promise<void> | void): Promise<void> {
    const running = await this.#running;
    const isAlive = running !== undefined && memoryMiB(running.pid) > 0;
    if (isAlive) process.kill(running.pid, "SIGSTOP");
    try {
      // The signal takes a moment to reach each thread.
      if (isAlive) await eventually(() => assertStopped(running.pid), { timeoutMs: STOP_TIMEOUT_MS });
      await work();
    } finally {
      if (isAlive) process.kill(running.pid, "SIGCONT");
    }
  }

  async #release(): Promise<RunningProcess | undefined> {
    const starting = this.#running;
    this.#running = undefined;
    const running = await starting;
    if (running !== undefined) this.peakMiB = Math.max(this.peakMiB, memoryMiB(running.pid));
    return running;
  }
}

function assertStopped(pid: number): void {
  for (const thread of readdirSync(`/proc/${pid}/task`))
    assert.match(readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8"), /^State:\s*T/m);
}

/** The most that a process has had in memory; 0 if it has ended. */
function memoryMiB(pid: number): number {
  try {
    const kiB = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return Math.ceil(Number(kiB ?? 0) / 1024);
  } catch {
    return 0;
  }
}

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, type RunningProcess } from "../../../test/support/process.ts";
import type { Job, Shipper } from "./shippers.ts";

const RESTART_MS = 2_000;
const STOP_TIMEOUT_MS = 30_000;

/** Supervises a shipper like a service manager, restarting it if it exits. */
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

  /** Runs `work` while the shipper is stopped by SIGSTOP, so that it falls between two polls of even the fastest one. */
  async whileSuspended(work: () => Promise<void> | void): Promise<void> {
    const running = await this.#running;
    const isAlive = running !== undefined && memoryMiB(running.pid) > 0;
    if (isAlive) process.kill(running.pid, "SIGSTOP");
    try {
      // The signal takes a moment to reach every thread.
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

/** Returns the peak RSS of a process, or 0 if it has exited. */
function memoryMiB(pid: number): number {
  try {
    const kiB = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return Math.ceil(Number(kiB ?? 0) / 1024);
  } catch {
    return 0;
  }
}

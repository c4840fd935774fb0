import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ensureLogrotate } from "../../../test/support/deps/programs.js";
import { run } from "../../../test/support/process.ts";
import type { TopicFollower } from "./consumer.ts";
import { lineOf } from "./count.ts";
import type { Service } from "./service.ts";

export const LIVE = "app.log";
/** Nothing signals that a line is lost, so a wait ends after this long without a new line in the topic. */
const IDLE_TIMEOUT_MS = 40_000;
/** The same timeout after a start with a large backlog, or when dozens of shippers start at once. */
export const START_MS = 180_000;
/** Long enough for a shipper to persist its position. */
const IDLE_MS = 3_000;
const POLL_MS = 20;
const LOAD = { lines: 50, everyMs: 50 };

interface Parts {
  readonly folder: string;
  readonly logs: string;
  readonly state: string;
  readonly shipper: Service;
  readonly follower: TopicFollower;
}

/** One shipper under one fault. It writes and rotates the logs, and waits for lines to arrive. */
export class Trial {
  /** For each line written, the name of its file. */
  readonly files: string[] = [];
  readonly folder: string;
  readonly logs: string;
  readonly state: string;
  readonly shipper: Service;
  readonly #follower: TopicFollower;

  constructor(parts: Parts) {
    this.logs = parts.logs;
    this.state = parts.state;
    this.shipper = parts.shipper;
    this.folder = parts.folder;
    this.#follower = parts.follower;
  }

  /** Appends lines, and returns the number of the first. */
  write(lines: number, file = LIVE): number {
    const first = this.files.length;
    let text = "";
    for (let done = 0; done < lines; done++) text += `${lineOf(this.files.push(file) - 1, file)}\n`;
    appendFileSync(join(this.logs, file), text);
    return first;
  }

  /** Writes at a steady rate. */
  async load(lines: number): Promise<void> {
    for (let done = 0; done < lines; done += LOAD.lines) {
      await sleep(LOAD.everyMs);
      this.write(LOAD.lines);
    }
  }

  /** Runs the real logrotate on the live file. */
  async rotate(...directives: readonly string[]): Promise<void> {
    const { program, libraries } = await ensureLogrotate();
    const config = join(this.folder, "logrotate.conf");
    const lines = [`${join(this.logs, LIVE)} {`, "rotate 9", ...directives, "}", ""];
    writeFileSync(config, lines.join("\n"), { mode: 0o600 });
    const args = ["--force", "--state", join(this.folder, "logrotate.state"), config];
    const { code, stderr } = await run(program, args, { env: { LD_LIBRARY_PATH: libraries.join(":") } });
    if (code !== 0) throw new Error(`logrotate exited with ${code}: ${stderr}`);
  }

  /** Waits for a line, by default the last one. Returns false on timeout. */
  waitForLine(number = this.files.length - 1, idleTimeoutMs = IDLE_TIMEOUT_MS): Promise<boolean> {
    return this.until(() => this.#follower.seen.has(number), idleTimeoutMs);
  }

  /** Waits until the shipper has nothing in flight. */
  async waitUntilIdle(): Promise<void> {
    await this.waitForLine();
    await sleep(IDLE_MS);
  }

  /** Waits until all lines have arrived or progress stops. */
  async end(): Promise<void> {
    if (!(await this.waitForLine())) return;
    await this.until(() => this.files.every((_, number) => this.#follower.seen.has(number)));
    await sleep(IDLE_MS);
  }

  /** The timeout is counted in polls, so it stretches when the machine is busy. */
  async until(holds: () => boolean, idleTimeoutMs = IDLE_TIMEOUT_MS): Promise<boolean> {
    for (let idleMs = 0; idleMs < idleTimeoutMs;) {
      if (holds()) return true;
      const before = this.#follower.seen.size;
      await sleep(POLL_MS);
      idleMs = this.#follower.seen.size > before ? 0 : idleMs + POLL_MS;
    }
    return false;
  }
}

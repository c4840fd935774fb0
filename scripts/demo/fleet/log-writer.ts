import { appendFileSync, createReadStream, existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type Account, Tally } from "../tally.ts";
import type { Host } from "./hosts.ts";

/** The logs of each host. Each ships to the topic of the same name. */
export const LOGS = ["access", "error"] as const;
export type LogName = (typeof LOGS)[number];

/** Interval between appends to a file. Each costs an agent a batch and an fsync, so more would overload a laptop. */
const ROUND_MS = 4_000;
const TICK_MS = 100;
const MESSAGES: Readonly<Record<LogName, readonly string[]>> = {
  access: ["GET /", "GET /cart", "POST /order", "GET /item/4711", "GET /search", "GET /favicon.ico"],
  error: ["upstream timed out"],
};

/** Writes the logs of all hosts. Lines are numbered, so that lost ones can be detected. */
export class LogWriter implements Disposable {
  readonly #hosts: readonly Host[];
  /** Appends per host so far. */
  readonly #rounds = new Map<Host, number>();
  #timer: NodeJS.Timeout | undefined;
  #ticks = 0;

  constructor(hosts: readonly Host[]) {
    this.#hosts = hosts;
  }

  /** Starts or resumes writing. Every file has lines when this returns. */
  start(): void {
    for (const host of this.#hosts) {
      mkdirSync(host.logs, { recursive: true });
      this.#append(host);
    }
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Compares the written and the delivered lines of one log, over all hosts. */
  async account(name: LogName): Promise<Account> {
    const accounts: Account[] = [];
    for (const host of this.#hosts) {
      const tally = new Tally();
      const path = join(host.delivered, `${name}.log`);
      if (existsSync(path)) for await (const line of createInterface(createReadStream(path))) tally.add(line);
      accounts.push(tally.account(host.ip, (this.#rounds.get(host) ?? 0) * MESSAGES[name].length));
    }
    const sum = (field: Exclude<keyof Account, "name">) => accounts.reduce((all, one) => all + one[field], 0);
    const totals = { written: sum("written"), delivered: sum("delivered"), lost: sum("lost") };
    return { name, ...totals, duplicated: sum("duplicated"), outOfOrder: sum("outOfOrder") };
  }

  [Symbol.dispose](): void {
    this.stop();
  }

  #tick(): void {
    const turns = ROUND_MS / TICK_MS;
    this.#ticks += 1;
    for (const [i, host] of this.#hosts.entries()) if (i % turns === this.#ticks % turns) this.#append(host);
  }

  #append(host: Host): void {
    const rounds = this.#rounds.get(host) ?? 0;
    const time = new Date().toISOString();
    for (const name of LOGS) {
      const first = rounds * MESSAGES[name].length + 1;
      const lines = MESSAGES[name].map((message, i) => `${time} ${host.ip} #${first + i} ${message}\n`);
      appendFileSync(join(host.logs, `${name}.log`), lines.join(""));
    }
    this.#rounds.set(host, rounds + 1);
  }
}

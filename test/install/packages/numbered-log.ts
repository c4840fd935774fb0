import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { withAdmin } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { LONG_WAIT } from "./system.ts";

/** 2,000 lines per second. */
const TICK_MS = 20;
const LINES_PER_TICK = 40;
const LINES_MAX = 2_000_000;

/** Line counts. */
export interface Account {
  readonly written: number;
  readonly lost: number;
  readonly twice: number;
  /** The lowest duplicated line number, or Infinity if there is none. */
  readonly firstTwice: number;
}

/** Continuously writes numbered lines to a file that only root can read. */
export class NumberedLog implements Disposable {
  readonly #topic: { readonly brokers: readonly string[]; readonly topic: string };
  readonly #timer: NodeJS.Timeout;
  #written = 0;

  constructor(file: string, topic: { readonly brokers: readonly string[]; readonly topic: string }) {
    this.#topic = topic;
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(file, "", { mode: 0o600 });
    this.#timer = setInterval(() => {
      const lines = Array.from({ length: LINES_PER_TICK }, () => `${this.#written++} ${"x".repeat(80)}\n`);
      appendFileSync(file, lines.join(""));
      if (this.#written >= LINES_MAX) clearInterval(this.#timer);
    }, TICK_MS).unref();
  }

  /** Waits until Kafka has as many records as there are lines now, and returns that number. */
  async flows(): Promise<number> {
    const { brokers, topic } = this.#topic;
    const written = this.#written;
    await eventually(async () => {
      const [{ high = "0" } = {}] = await withAdmin(brokers, (admin) => admin.fetchTopicOffsets(topic));
      assert.ok(Number(high) >= written, `${high} of ${written} lines are in Kafka`);
    }, LONG_WAIT);
    return written;
  }

  /** Stops writing, and waits until the last line is in Kafka. */
  async account(): Promise<Account> {
    this[Symbol.dispose]();
    const written = this.#written;
    const numberOf = ({ value }: { readonly value: Buffer }) => Number.parseInt(value.toString(), 10);
    const consumed = await consumeAll({
      ...this.#topic,
      until: (read) => read.slice(-1).map(numberOf)[0] === written - 1,
      timeoutMs: LONG_WAIT.timeoutMs,
    });
    // A consumer whose session expires reads the topic again. Only a line at two offsets is a duplicate.
    const records = [...new Map(consumed.map((read) => [`${read.partition}:${read.offset}`, read])).values()];
    const seen = new Set<number>();
    let firstTwice = Number.POSITIVE_INFINITY;
    for (const number of records.map(numberOf)) {
      if (seen.has(number)) firstTwice = Math.min(firstTwice, number);
      seen.add(number);
    }
    return { written, lost: written - seen.size, twice: records.length - seen.size, firstTwice };
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

import type { BigIntStats, Stats } from "node:fs";
import { watchFs } from "../../../../../simulation/file-input/watched-fs.ts";
import type { SourceFixture } from "../../../../../support/source-fixture.ts";

const DAY_MS = 24 * 3600 * 1000;
const NS_PER_MS = 1_000_000n;
const TIMES = ["birthtime", "mtime", "ctime"] as const;

/** Lets days pass in a test, both on the agent's clock and in the file times that it sees. */
export class Days implements Disposable {
  /** When each day passed, in milliseconds since the Unix epoch. */
  readonly #passedAtMs: number[] = [];

  constructor(fixture: SourceFixture) {
    fixture.clock.wallMs = () => Date.now() + this.#daysBefore(Date.now()) * DAY_MS;
    watchFs({ looked: (stats) => this.#show(stats) });
  }

  pass(): void {
    this.#passedAtMs.push(Date.now());
  }

  [Symbol.dispose](): void {
    watchFs(undefined);
  }

  #show(stats: BigIntStats | Stats): void {
    if (!stats.isFile()) return;
    const times: Record<string, bigint | number> = {};
    for (const time of TIMES) {
      const shiftMs = this.#daysBefore(Number(stats[`${time}Ms`])) * DAY_MS;
      if ("mtimeNs" in stats) {
        times[`${time}Ms`] = stats[`${time}Ms`] + BigInt(shiftMs);
        times[`${time}Ns`] = stats[`${time}Ns`] + BigInt(shiftMs) * NS_PER_MS;
      } else times[`${time}Ms`] = stats[`${time}Ms`] + shiftMs;
    }
    Object.assign(stats, times);
  }

  #daysBefore(ms: number): number {
    return this.#passedAtMs.filter((passedAtMs) => passedAtMs <= ms).length;
  }
}

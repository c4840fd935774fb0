import type { LossRecord } from "../../../../logagent/state/losses/loss.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import type { LogJudge } from "../once/model-log.ts";
import type { Transaction } from "../once/model-producer.ts";

/** A reader with read_committed that knows what was written. Its invariants have no exception. */
export class Reader implements LogJudge {
  /** The first one. */
  violation: Violation | undefined;
  readonly #history: string[];
  readonly #written: string[] = [];
  #read = 0;

  constructor(history: string[]) {
    this.#history = history;
  }

  get lines(): number {
    return this.#read;
  }

  get hasAll(): boolean {
    return this.#read === this.#written.length;
  }

  wrote(line: string): void {
    this.#written.push(line);
  }

  delivered(): void {
    // Only a commit shows lines.
  }

  committed({ deliveries }: Transaction): void {
    for (const { file, from, to, bytes } of deliveries) {
      this.#history.push(`    committed ${file.id}:${from} to ${to}`);
      for (const line of `${bytes}`.split(/(?<=\n)/)) this.#take(line);
    }
  }

  /** A loss of unknown size is only a doubt. */
  lossReported({ file, from, to }: LossRecord): void {
    if (to !== "unknown") this.#broke("no byte is reported as lost", `${file}:${from} to ${to}`);
  }

  checkEnd(): void {
    if (!this.hasAll) this.#broke("each line comes", `${this.#read} of ${this.#written.length}`);
  }

  #take(line: string): void {
    const at = this.#written.indexOf(line);
    const told = `${JSON.stringify(line.slice(0, 30))} came as line ${this.#read + 1}`;
    if (at === -1) this.#broke("lines come whole", told);
    else if (at < this.#read) this.#broke("no line comes twice", told);
    else if (at > this.#read) this.#broke("lines come in order", told);
    this.#read += 1;
  }

  #broke(invariant: string, detail: string): void {
    if (this.violation === undefined) this.#history.push(`BROKEN: ${invariant}`);
    this.violation ??= new Violation(invariant, detail);
  }
}

const NUMBERS_SHOWN = 8;

/** Delivery errors, as numbers of lines. */
export interface Flaws {
  readonly missing: number;
  readonly twice: number;
  readonly outOfOrder: number;
}

export interface Arrival {
  /** Line number in its file, from 0. */
  readonly number: number;
  readonly partition: number;
  /** When the broker appended the record. Known only for topics with LogAppendTime. */
  readonly storedMs: number | undefined;
}

/** Checks the lines of one file. Each partition's records must be added in offset order. */
export class LineCount {
  readonly #first = new Map<number, Arrival>();
  readonly #highestByPartition = new Map<number, number>();
  readonly #overtaken = new Set<number>();
  readonly #twice: number[] = [];

  add(arrival: Arrival): void {
    const { number, partition } = arrival;
    if (this.#first.has(number)) {
      this.#twice.push(number);
      return;
    }
    this.#first.set(number, arrival);
    if (number < (this.#highestByPartition.get(partition) ?? 0)) this.#overtaken.add(number);
    else this.#highestByPartition.set(partition, number);
    this.#compare({ earlier: this.#first.get(number - 1), later: arrival });
    this.#compare({ earlier: arrival, later: this.#first.get(number + 1) });
  }

  /** The first `written` lines are expected. */
  flaws(written: number): Flaws {
    return {
      missing: this.#missing(written).length,
      twice: this.#twice.length,
      outOfOrder: this.#overtaken.size,
    };
  }

  /** Lists the first few line numbers for each kind of error. */
  describe(written: number): string {
    const few = (numbers: readonly number[]): string => `[${numbers.slice(0, NUMBERS_SHOWN)}]`;
    const flaws = `missing ${few(this.#missing(written))}, twice ${few(this.#twice)}, out of order ${few([...this.#overtaken])}`;
    return `has ${this.#first.size} lines in partitions ${[...this.#highestByPartition.keys()]}: ${flaws}`;
  }

  #missing(written: number): number[] {
    return Array.from({ length: written }, (_, number) => number).filter(
      (number) => !this.#first.has(number),
    );
  }

  /** Offsets are not comparable across partitions, so use the append times. All brokers share one clock. */
  #compare({ earlier, later }: Record<"earlier" | "later", Arrival | undefined>): void {
    if (earlier?.storedMs === undefined || later?.storedMs === undefined) return;
    if (earlier.partition !== later.partition && later.storedMs < earlier.storedMs)
      this.#overtaken.add(earlier.number);
  }
}

import { checkInvariant } from "../../support/simulation/violation.ts";
import type { Committed } from "./broker/coordinator.ts";
import type { Partition } from "./broker/partition.ts";
import type { LogRecord } from "./broker/record-batch.ts";
import type { Line, LogFile } from "./log-file.ts";

export const POSITIONS_TOPIC = "positions";

/** A position's key changes once, as a real one does when the file's fingerprint grows. */
export function positionKey({ identity, name }: LogFile, to: number): string {
  return `${identity}/${name}:${to < 100 ? "young" : "grown"}`;
}

/** Tracks the committed lines and positions, and checks them whenever the coordinator decides to commit. */
export class Commits {
  /** The last committed value of each key. */
  readonly positions = new Map<string, string>();
  readonly #files: readonly LogFile[];
  readonly #lines = new Set<Line>();
  /** The number of the last committed line, by partition and file. */
  readonly #lastNumbers = new Map<string, number>();

  constructor(files: readonly LogFile[]) {
    this.#files = files;
  }

  get lines(): number {
    return this.#lines.size;
  }

  positionOf(file: LogFile): number {
    const found = [0, Number.POSITIVE_INFINITY].flatMap(
      (to) => this.positions.get(positionKey(file, to)) ?? [],
    );
    checkInvariant(
      "a file has one position",
      found.length <= 1,
      () => `${file.name}: ${found.join(" and ")}`,
    );
    return Number(found[0] ?? 0);
  }

  committed(parts: readonly Committed[]): void {
    const before = this.#files.map((file) => this.positionOf(file));
    for (const { partition, records } of parts) {
      for (const record of records) {
        if (partition.topic === POSITIONS_TOPIC) this.#addPosition(record);
        else this.#addLine(partition, record);
      }
    }
    for (const [index, file] of this.#files.entries()) {
      const to = this.positionOf(file);
      checkInvariant(
        "a position never goes back",
        to >= (before[index] ?? 0),
        () => `${file.name}: ${before[index]}, then ${to}`,
      );
      const wrong = file.lines.find(
        (line) => this.#lines.has(line) !== (line.kind === "plain" && line.to <= to),
      );
      checkInvariant(
        "a position says exactly what is committed",
        wrong === undefined,
        () => `${file.name} is at ${to}, and line ${wrong?.number} ends at ${wrong?.to}`,
      );
    }
  }

  /** Checks what a read_committed consumer sees, using only the markers in the log and no coordinator state. */
  checkReader(partitions: readonly Partition[]): void {
    const seen: Line[] = [];
    for (const partition of partitions) {
      checkInvariant(
        "no transaction hangs",
        partition.lastStableOffset === partition.end,
        () => `${partition} from ${partition.lastStableOffset}`,
      );
      if (partition.topic !== POSITIONS_TOPIC)
        seen.push(...readCommitted(partition).map((one) => this.#lineOf(one)));
    }
    const expected = this.#files.flatMap(({ lines }) => lines.filter(({ kind }) => kind === "plain"));
    const isExact = seen.length === expected.length && new Set(seen).isSupersetOf(new Set(expected));
    checkInvariant("a reader sees each line once", isExact, () => `${seen.length} of ${expected.length}`);
  }

  #addPosition({ key, value }: LogRecord): void {
    if (value === undefined) this.positions.delete(`${key}`);
    else this.positions.set(`${key}`, `${value}`);
  }

  #addLine(partition: Partition, record: LogRecord): void {
    const line = this.#lineOf(record);
    const { file, number } = line;
    checkInvariant(
      "a line goes to its topic",
      partition.topic === file.topic,
      () => `${line.text} in ${partition}`,
    );
    checkInvariant(
      "a reader sees each line once",
      !this.#lines.has(line),
      () => `${line.text} again in ${partition}`,
    );
    const lane = `${partition} ${file.name}`;
    const last = this.#lastNumbers.get(lane) ?? -1;
    checkInvariant(
      "a reader sees lines in order",
      number > last,
      () => `${line.text} after ${last} in ${partition}`,
    );
    this.#lastNumbers.set(lane, number);
    this.#lines.add(line);
  }

  #lineOf({ value }: LogRecord): Line {
    const text = `${value}`;
    const [name, number] = text.split(" ");
    const line = this.#files.find((file) => file.name === name)?.lines[Number(number)];
    checkInvariant("what is committed was in a file", line?.text === text, () => text);
    return line;
  }
}

function readCommitted({ log }: Partition): readonly LogRecord[] {
  const isCommitNext = new Map<number, boolean>();
  const batches = log.toReversed().filter(({ batch: { isControl, producerId, records } }) => {
    if (isControl) isCommitNext.set(producerId, records[0]?.key?.readInt16BE(2) === 1);
    return !isControl && isCommitNext.get(producerId) === true;
  });
  return batches.toReversed().flatMap(({ batch }) => batch.records);
}

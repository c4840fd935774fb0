import type { LineSpans } from "../../../logagent/pipeline/framing/types.ts";
import { POISON } from "./broker/cluster.ts";

/** Larger than any topic's `max.message.bytes`. */
const HUGE_BYTES = 3_000;

/** A rule drops a `filtered` line. The broker permanently rejects `poison` and `huge` lines. */
export type LineKind = "plain" | "filtered" | "poison" | "huge";

export interface Line {
  readonly file: LogFile;
  readonly number: number;
  readonly kind: LineKind;
  readonly text: string;
  readonly from: number;
  readonly to: number;
}

/** An append-only log file. Each line contains the file's name and the line number. */
export class LogFile {
  readonly identity: string;
  readonly name: string;
  readonly topic: string;
  /** Whether its lines have record keys, which spread them across partitions. */
  readonly isKeyed: boolean;
  readonly lines: Line[] = [];

  constructor({ identity, name, topic, isKeyed }: Pick<LogFile, "identity" | "name" | "topic" | "isKeyed">) {
    this.identity = identity;
    this.name = name;
    this.topic = topic;
    this.isKeyed = isKeyed;
  }

  get size(): number {
    return this.lines.at(-1)?.to ?? 0;
  }

  append(kind: LineKind, padding: number): void {
    const number = this.lines.length;
    const text = `${kind === "poison" ? POISON : ""}${this.name} ${number} ${".".repeat(kind === "huge" ? HUGE_BYTES : padding)}`;
    this.lines.push({ file: this, number, kind, text, from: this.size, to: this.size + text.length + 1 });
  }

  linesIn(from: number, to: number): readonly Line[] {
    return this.lines.filter((line) => line.from >= from && line.to <= to);
  }

  /** Returns up to `linesMax` lines. `from` must be the start of a line. */
  spans(from: number, linesMax: number): LineSpans {
    const all = this.linesIn(from, this.size).slice(0, linesMax);
    const lines = all.filter(({ kind }) => kind !== "filtered");
    return {
      bytes: Buffer.from(all.map(({ text }) => `${text}\n`).join("")),
      base: from,
      count: lines.length,
      starts: Uint32Array.from(lines, (line) => line.from - from),
      ends: Uint32Array.from(lines, (line) => line.to - 1 - from),
      ...(this.isKeyed && { keys: lines.map(({ number }) => Buffer.from(`${number % 3}`)) }),
      from,
      to: all.at(-1)?.to ?? from,
    };
  }
}

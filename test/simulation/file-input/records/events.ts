// What programs log when the entry has rules. The oracle recognizes an event by the markers in its text.
import type { Settings } from "../scenario.ts";

type Level = "error" | "debug" | "info";

/** The lines that make one record: a log line, with its stack trace and its container rows if it has any. */
export interface LogEvent {
  readonly number: number;
  readonly level: Level;
  /** One for each of its lines. No other event has them. */
  readonly markers: readonly string[];
  readonly bytes: Buffer;
  /** Where it was written. Copies have it at the same offset. */
  readonly offset: number;
  /** Its timestamp. */
  readonly atMs: number;
}

export interface TimeRange {
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** Every event has a password. Of one that `cutRow` splits, each half counts too. */
export const SECRET = /hunter\d+z|ter0\d|0000z/;

const LEVELS: readonly Level[] = ["error", "debug", "info", "info", "info"];
const STACK_TRACE_EVERY = 3;
const SPLIT_ROW_EVERY = 4;

export class Events {
  readonly #settings: Pick<Settings, "format" | "isContainer">;
  readonly #byNumber = new Map<number, LogEvent>();
  #cutRows = 0;

  constructor(settings: Pick<Settings, "format" | "isContainer">) {
    this.#settings = settings;
  }

  /** `message` has the event's number. */
  add({
    number,
    message,
    offset,
    atMs,
  }: {
    number: number;
    message: string;
    offset: number;
    atMs: number;
  }): LogEvent {
    const { format, isContainer } = this.#settings;
    const time = new Date(atMs).toISOString();
    const level = LEVELS[number % LEVELS.length] as Level;
    const password = `hunter${number}z`;
    const hasStackTrace = format === "multiline" && number % STACK_TRACE_EVERY === 0;
    const frames = hasStackTrace ? [`frame ${number}.1;`, `frame ${number}.2;`] : [];
    const lines = [
      format === "json"
        ? JSON.stringify({ time, level, password, message })
        : `${time} ${level} password=${password} ${message}`,
      ...frames.map((frame) => `  at ${frame}`),
    ];
    const rowsOf = (line: string) => {
      // The runtime may split a line anywhere, also in the password.
      const cut = number % SPLIT_ROW_EVERY === 0 ? line.indexOf("hunter") + 3 : 0;
      const first = cut > 2 ? `${time} stdout P ${line.slice(0, cut)}\n` : "";
      return `${first}${time} stdout F ${line.slice(first === "" ? 0 : cut)}\n`;
    };
    const bytes = Buffer.from(lines.map((line) => (isContainer ? rowsOf(line) : `${line}\n`)).join(""));
    const event = {
      number,
      level,
      markers: [` line ${number} `, ...frames],
      bytes,
      offset,
      atMs: Math.floor(atMs),
    };
    this.#byNumber.set(number, event);
    return event;
  }

  /** Half of a line that has `head <n>;` before its password and `tail <n>;` after it. Undefined if the other half is next. */
  cutRow(tag: "P" | "F", atMs: number): Buffer | undefined {
    if (tag !== (this.#cutRows % 2 === 0 ? "P" : "F")) return undefined;
    const number = Math.floor(this.#cutRows++ / 2);
    const time = new Date(atMs).toISOString();
    const fields = {
      time,
      level: "info",
      head: `head ${number};`,
      password: `hunter0${number}0000z`,
      tail: `tail ${number};`,
    };
    const line = this.#settings.format === "json" ? JSON.stringify(fields) : Object.values(fields).join(" ");
    if (!this.#settings.isContainer) {
      const cut = line.indexOf("0000z");
      return Buffer.from(tag === "P" ? line.slice(0, cut) : `${line.slice(cut)}\n`);
    }
    const cut = line.indexOf("ter0");
    return Buffer.from(`${time} stderr ${tag} ${tag === "P" ? line.slice(0, cut) : line.slice(cut)}\n`);
  }

  /** From the time of the event at one share of all events, through that of the event at another. */
  rangeAt(shares: readonly [number, number]): TimeRange | undefined {
    const times = [...this.#byNumber.values()].map(({ atMs }) => atMs);
    const ends = shares.flatMap((share) => times[Math.floor(share * times.length)] ?? []);
    return ends.length === 0 ? undefined : { sinceMs: Math.min(...ends), untilMs: Math.max(...ends) + 1 };
  }

  /** The events whose first marker is in the text. */
  mentionedIn(text: string): LogEvent[] {
    return [...text.matchAll(/ line (\d+) /g)].flatMap(
      ([, number]) => this.#byNumber.get(Number(number)) ?? [],
    );
  }

  /** The events that are wholly in these bytes of a file. */
  wholeIn({ from, bytes }: { readonly from: number; readonly bytes: Buffer }): LogEvent[] {
    return this.mentionedIn(bytes.toString("latin1")).filter(
      ({ offset, bytes: own }) =>
        offset >= from && own.equals(bytes.subarray(offset - from, offset - from + own.length)),
    );
  }
}

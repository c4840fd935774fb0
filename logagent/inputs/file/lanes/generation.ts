import { invariant } from "../../../../base/invariant.ts";
import { type BytesHash, type Checkpoint, isDone } from "../../../state/checkpoints/checkpoint.ts";
import type { FileStamp } from "../disk/file-stamp.ts";
import { type Age, UNKNOWN_AGE } from "./age.ts";
import type { ScanResult } from "./scan-result.ts";

/**
 * - `found`: a scan has seen it. It is new, is left alone, or can't be opened. It keeps no other generation waiting.
 * - `waiting`: it has bytes to ship, and waits for a descriptor, for acknowledgements or for an older generation.
 * - `open`: it is read. Younger generations do not ship yet.
 * - `drained`: it is rotated and read to its end. It stays open for late writes, and younger generations ship.
 * - `closed`: it is watched by its name, and opened again when it has changed.
 * - `written off`: its rest can't be read any more, and a loss record says so.
 */
export type State = "found" | "waiting" | "open" | "drained" | "closed" | "written off";

/** From each state to those that may follow it. */
const TRANSITIONS: Readonly<Record<State, readonly State[]>> = {
  found: ["waiting", "open", "closed", "written off"],
  waiting: ["found", "open", "closed", "written off"],
  open: ["drained", "closed"],
  drained: ["open", "closed"],
  closed: ["found", "waiting", "open", "written off"],
  // A compressed copy may turn up later.
  "written off": ["found", "waiting", "open"],
};

/** The state of a file when it was closed with nothing left to read. Times are monotonic milliseconds. */
export interface LastClose {
  readonly stamp: FileStamp;
  readonly grownAtMs: number;
  /** Its unfinished last line has waited long enough then. */
  readonly flushAtMs: number;
}

/** An open file may have older generations that only a search finds. See held/awaited-search.ts. */
interface AwaitedSearch {
  /** The number of the first scan whose search counts. */
  readonly fromScan: number;
  /** The head that was known before. An earlier content begins like that. */
  readonly formerHead: BytesHash | undefined;
  /** It does not ship before that search or this time, in monotonic milliseconds. Undefined: it ships meanwhile. */
  readonly waitsUntilMs: number | undefined;
}

/** One of the files that were at a path one after another. Times are monotonic milliseconds. */
export class Generation {
  /** See `ScanResult`. Only `Lanes` changes these five. */
  key: string;
  lane: string;
  isMatched = false;
  age: Age = UNKNOWN_AGE;
  /** When a scan first found it away from its path; undefined while it is the live file. */
  movedAtMs: number | undefined;

  /** The record of the content that is in the file now. */
  record: Checkpoint | undefined;
  /** The file was there before an entry with `from: end`, and has no record yet. */
  startsAtEnd = false;
  /** The config has given its path to another entry. It is closed as soon as its lines are acknowledged. */
  isLeaving = false;
  lastClose: LastClose | undefined;
  awaitedSearch: AwaitedSearch | undefined;

  #state: State = "found";
  #sinceMs: number;

  constructor({ key, lane }: Pick<ScanResult, "key" | "lane">, nowMs: number) {
    this.key = key;
    this.lane = lane;
    this.#sinceMs = nowMs;
  }

  get state(): State {
    return this.#state;
  }

  /** When it came into its state. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  get isLive(): boolean {
    return this.movedAtMs === undefined;
  }

  /** False if it has no file, or has nothing to ship: `shred` may have changed its times since. It is then not used to order others. */
  get hasTrueAge(): boolean {
    return this.age.path !== "" && (this.record === undefined || !isDone(this.record));
  }

  /** Does the task have a descriptor for it? */
  get isHeld(): boolean {
    return this.#state === "open" || this.#state === "drained";
  }

  /** The only way to another state. Does nothing if the generation is in that state already. */
  become(state: State, nowMs: number): void {
    if (state === this.#state) return;
    invariant(
      TRANSITIONS[this.#state].includes(state),
      `a generation may go from ${this.#state} to ${state}`,
    );
    this.#state = state;
    this.#sinceMs = nowMs;
  }
}

import { isDeepStrictEqual } from "node:util";
import type { Entry } from "../../../../conf/collect/entry.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { type Candidate, candidatesAt, type Moment } from "./moments.ts";
import { type HostSpec, lineOf } from "./oracle.ts";

/** The maximum age of a read when it is applied. It covers a few slow calls. */
const READ_AGE_MS_MAX = 10_000;

/** The maximum time that an agent takes to save its last good config. */
const SAVE_MS_MAX = 4_000;

export interface StoreTimeline {
  /** Every revision at which a setting changed, oldest first. */
  readonly moments: readonly Moment[];
  readonly now: Moment;
  failed(error: unknown): void;
}

/** A list that an agent has applied. */
interface Applied {
  readonly line: string;
  /** Lists override each other, so different values can produce the same `line`. */
  readonly candidates: readonly Candidate[];
  readonly atMs: number;
}

const NOTHING: Applied = { line: "", candidates: [{ line: "", cached: [] }], atMs: Number.NEGATIVE_INFINITY };

interface Task {
  readonly entry: Entry;
  /** A newer list has changed or removed the entry for this path. */
  isOutdated: boolean;
}

/** The invariants of one host that must hold at all times. */
export class TaskInvariants {
  readonly #host: HostSpec;
  readonly #world: StoreTimeline;
  readonly #tasks = new Map<string, Task>();
  /** The index of the oldest moment that its last list can stem from. */
  #moment = 0;
  /** The lists that its disk may hold, oldest first. */
  #saved: readonly Applied[] = [NOTHING];
  /** The list that the current process has applied. */
  #applied: Applied | undefined;

  constructor(host: HostSpec, world: StoreTimeline) {
    this.#host = host;
    this.#world = world;
  }

  /** The running entries, serialized on one line. */
  get running(): string {
    return lineOf([...this.#tasks.values()].map(({ entry }) => entry));
  }

  /** Whether the running tasks match the last good config. */
  get runsLastGood(): boolean {
    return this.#remembered.some(({ line }) => line === this.running);
  }

  /** Returns the lists that the host may run at `moment`. */
  allowedAt(moment: Moment): readonly string[] {
    return [...new Set(this.#candidatesAt(moment).map(({ line }) => line))];
  }

  killed(): void {
    this.#tasks.clear();
    this.#applied = undefined;
    this.#forgetOverwritten();
  }

  applied(entries: readonly Entry[]): void {
    const line = lineOf(entries);
    const fromDisk = this.#applied === undefined ? this.#saved.flatMap(({ candidates }) => candidates) : [];
    const candidates = [...fromDisk.filter((one) => one.line === line), ...this.#recentCandidates(line)];
    if (candidates.length === 0) {
      const configured = this.allowedAt(this.#world.now).join(" | ");
      this.#fail(
        "a host runs the keys of one revision",
        `it applies [${line}], the keys say [${configured}]`,
      );
    }
    this.#applied = { line, candidates: distinct(candidates), atMs: this.#world.now.atMs };
    this.#saved = [...this.#saved, this.#applied];
    this.#forgetOverwritten();
    for (const [path, task] of this.#tasks)
      task.isOutdated ||= !isDeepStrictEqual(
        entries.find((entry) => entry.path === path),
        task.entry,
      );
  }

  starting(entry: Entry): void {
    if (this.#tasks.has(entry.path)) this.#fail("a path has one task", entry.path);
    this.#tasks.set(entry.path, { entry, isOutdated: false });
  }

  stopping({ path }: Entry): void {
    if (!this.#tasks.get(path)?.isOutdated) this.#fail("an entry that does not differ runs on", path);
  }

  stopped({ path }: Entry): void {
    this.#tasks.delete(path);
  }

  get #remembered(): readonly Applied[] {
    return this.#applied === undefined ? this.#saved : [this.#applied];
  }

  #forgetOverwritten(): void {
    const surelySaved = this.#saved.findLastIndex(({ atMs }) => atMs < this.#world.now.atMs - SAVE_MS_MAX);
    this.#saved = this.#saved.slice(Math.max(0, surelySaved));
  }

  #candidatesAt(moment: Moment): readonly Candidate[] {
    const candidates = distinct(this.#remembered.flatMap((applied) => applied.candidates));
    return candidates.flatMap(({ cached }) => candidatesAt(moment, this.#host, cached));
  }

  /** Matches `line` against recent revisions. A mix of two revisions matches none, and a host must not go back. */
  #recentCandidates(line: string): readonly Candidate[] {
    const { moments, now } = this.#world;
    const oldest = moments.findLastIndex(({ atMs }) => atMs < now.atMs - READ_AGE_MS_MAX);
    const first = Math.max(this.#moment, oldest);
    const fitting = moments
      .slice(first)
      .map((moment) => this.#candidatesAt(moment).filter((one) => one.line === line));
    this.#moment =
      first +
      Math.max(
        0,
        fitting.findIndex((candidates) => candidates.length > 0),
      );
    return fitting.flat();
  }

  /** Reports instead of throwing, because the caller is product code. */
  #fail(invariant: string, detail: string): void {
    this.#world.failed(new Violation(invariant, `${this.#host.ip}: ${detail}`));
  }
}

function distinct(candidates: readonly Candidate[]): readonly Candidate[] {
  if (candidates.length < 2) return candidates;
  return [...new Map(candidates.map((one) => [JSON.stringify(one.cached), one])).values()];
}

import type { Entry } from "../../../conf/collect-config.ts";
import { Violation } from "../../support/violation.ts";
import type { Host, Surroundings } from "./host.ts";
import { lineOf } from "./oracle.ts";
import { listsAllowed } from "./timeline.ts";

/** Between a read and its use lie a few calls, and each may be slow. */
const READ_AGE_MS_MAX = 10_000;

interface Task {
  readonly entry: Entry;
  /** A list has come that has another entry for its path, or none. */
  isOutdated: boolean;
}

/** The laws of one host that hold at every moment. */
export class TaskLaws {
  /** The last list that an agent of this host has applied, and when. */
  last: { readonly line: string; readonly atMs: number } | undefined;
  readonly #host: Host;
  readonly #world: Surroundings;
  readonly #tasks = new Map<string, Task>();
  /** The oldest moment that its last list can be of. */
  #moment = 0;
  #isFirstList = true;

  constructor(host: Host, world: Surroundings) {
    this.#host = host;
    this.#world = world;
  }

  /** What its tasks run, in one line. */
  get running(): string {
    return lineOf([...this.#tasks.values()].map(({ entry }) => entry));
  }

  started(): void {
    this.#tasks.clear();
    this.#isFirstList = true;
  }

  applied(entries: readonly Entry[]): void {
    const line = lineOf(entries);
    const isFromDisk = this.#isFirstList && line === this.last?.line;
    if (!isFromDisk) this.#findMoment(line);
    if (line !== this.last?.line) this.last = { line, atMs: this.#world.clock.monotonicMs() };
    this.#isFirstList = false;
    for (const [path, task] of this.#tasks)
      task.isOutdated ||= entries.find((entry) => entry.path === path)?.topic !== task.entry.topic;
  }

  starting(entry: Entry): void {
    if (this.#tasks.has(entry.path)) this.#broken("a path has one task", entry.path);
    this.#tasks.set(entry.path, { entry, isOutdated: false });
  }

  stopping({ path }: Entry): void {
    if (!this.#tasks.get(path)?.isOutdated) this.#broken("an entry that does not differ runs on", path);
  }

  stopped({ path }: Entry): void {
    this.#tasks.delete(path);
  }

  /** A mix of two revisions is the list of no moment. Nor does a host go back in time. */
  #findMoment(line: string): void {
    const { moments } = this.#world;
    const { kept } = this.#host;
    const oldestMs = this.#world.clock.monotonicMs() - READ_AGE_MS_MAX;
    const first = Math.max(
      this.#moment,
      moments.findLastIndex(({ atMs }) => atMs < oldestMs),
    );
    const allowed = (index: number) => {
      const moment = moments[index];
      return moment === undefined ? [] : listsAllowed(this.#host, moment, kept);
    };
    for (let index = first; index < moments.length; index += 1) {
      this.#moment = index;
      if (allowed(index).includes(line)) return;
    }
    const said = allowed(moments.length - 1).join(" | ");
    this.#broken("a host runs the keys of one revision", `it applies [${line}], the keys say [${said}]`);
  }

  /** The product's own code calls, and must not get the error. */
  #broken(law: string, detail: string): void {
    this.#world.failed(new Violation(law, `${this.#host.ip}: ${detail}`));
  }
}

// A search may miss files of a path that changes while it runs, and is then unsure of that path. On a busy host nearly every search
// has such a path, but not the same one. So a barrier is covered once, for each path, some later search was sure of it.

import type { Barrier } from "../../barrier.ts";
import type { Stream } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";

/** What a search is unsure of: a log's path, or an object that stands for files whose path may change or is unknown. */
export type Doubt = string | object;

/** Combines the searches of one task. A stop and the watermark each have their own. */
export class SearchCoverage {
  readonly #streams: Streams;
  /** The barrier of the last search. */
  #searched: Barrier | undefined;
  /** The last result of `add`. */
  #covered: Barrier | undefined;
  /** By doubt of the last search: the barrier of the last search without it. */
  #sureAt: ReadonlyMap<Doubt, Barrier | undefined> = new Map();

  constructor(streams: Streams) {
    this.#streams = streams;
  }

  /**
   * Call this after a poll of all files and then a search, both later than the barrier. Returns the newest barrier whose lines are
   * all in known streams.
   */
  add(barrier: Barrier, ofScan: readonly Doubt[]): Barrier | undefined {
    const waiting = this.#streams.all.filter(awaitsScan).map(({ logPath }) => logPath);
    this.#sureAt = new Map([...ofScan, ...waiting].map((doubt) => [doubt, this.#lastSureOf(doubt)]));
    this.#searched = barrier;
    this.#covered = this.#sureAt.values().reduce(earlier, barrier);
    return this.#covered;
  }

  #lastSureOf(doubt: Doubt): Barrier | undefined {
    if (typeof doubt === "string" && this.#hasOldUnknownFile(doubt)) return this.#covered;
    return this.#sureAt.has(doubt) ? this.#sureAt.get(doubt) : this.#searched;
  }

  /** Such a file may have been renamed from a path that the last search was unsure of. */
  #hasOldUnknownFile(path: string): boolean {
    const searchedMs = this.#searched?.wallMs ?? 0;
    const isOld = ({ checkpoint, age }: Stream) => checkpoint === undefined && age.createdMs <= searchedMs;
    return this.#streams.path(path)?.streams.some(isOld) === true;
  }
}

/** Whether another scan may find more streams at its path. */
function awaitsScan({ pendingSearch, checkpoint, state, isLeaving, isOpen }: Stream): boolean {
  if (isOpen) return isLeaving || pendingSearch?.waitsUntilMs !== undefined;
  return state === "queued" && checkpoint === undefined;
}

function earlier(a: Barrier | undefined, b: Barrier | undefined): Barrier | undefined {
  return a && b && (b.monotonicMs < a.monotonicMs ? b : a);
}

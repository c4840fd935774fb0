import type { Watcher, WatchOutlet, WatchOutput } from "../watch/types.ts";
import type { WatchClaim } from "./auth/watch-guard.ts";

/** The stream that a watch belongs to. */
export interface EntryHost {
  offer(entry: WatchEntry, output: WatchOutput): boolean;
}

/** One watch of a stream. It is its own outlet, because a closure would cost each idle watch a hundred bytes. */
export class WatchEntry implements WatchOutlet {
  readonly watchId: number;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  readonly claim: WatchClaim | undefined;
  /** Undefined once its revision is compacted. */
  watcher: Watcher | undefined;
  /** No events since the last progress tick. */
  quiet = true;
  readonly #host: EntryHost;

  constructor(host: EntryHost, watch: Pick<WatchEntry, "watchId" | "fragment" | "progressNotify" | "claim">) {
    this.#host = host;
    this.watchId = watch.watchId;
    this.fragment = watch.fragment;
    this.progressNotify = watch.progressNotify;
    this.claim = watch.claim;
  }

  offer(output: WatchOutput): boolean {
    return this.#host.offer(this, output);
  }
}

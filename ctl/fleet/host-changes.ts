import type { Clock } from "../../base/clock.ts";
import { Wakeable } from "../../base/wakeable.ts";
import { figuresKey, groupsFolder } from "../../conf/fleet/keys.ts";
import type { LiveKeys } from "./live-keys.ts";

/** Which hosts need another look. One status in ten thousand then costs as much as one. */
export class HostChanges implements Disposable {
  readonly #wakeable: Wakeable;
  readonly #listening: Disposable;
  #changed: Set<string> | "all" = "all";

  constructor(live: LiveKeys, clock: Pick<Clock, "sleep">) {
    const { prefix } = live.current;
    this.#wakeable = new Wakeable(clock);
    this.#listening = live.listen((changed) => {
      const keys = changed?.filter((key) => key !== figuresKey(prefix));
      if (keys === undefined || keys.some((key) => key.startsWith(groupsFolder(prefix))))
        this.#changed = "all";
      for (const key of keys ?? []) {
        if (this.#changed !== "all")
          this.#changed.add(
            key
              .slice(prefix.length + 1)
              .split("/", 1)
              .join(),
          );
      }
      this.#wakeable.wake();
    });
  }

  /** The identities whose keys have changed since the last call. "all": the first time, and after a change of a group. */
  take(): ReadonlySet<string> | "all" {
    const changed = this.#changed;
    this.#changed = new Set();
    return changed;
  }

  /** Resolves at the next change, after `ms`, or when the signal is aborted. */
  pause(ms: number, signal: AbortSignal): Promise<void> {
    return this.#wakeable.pause(ms, signal);
  }

  [Symbol.dispose](): void {
    this.#listening[Symbol.dispose]();
  }
}

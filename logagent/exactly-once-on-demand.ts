import type { Entry, FileEntry } from "../conf/collect-config.ts";
import { isExactlyOnce } from "../conf/delivery-field.ts";
import type { ExactlyOnce, ExactlyOnceDeps, StartOn } from "./positions/exactly-once.ts";
import type { TransactionalSink } from "./sink/transactional-port.ts";
import type { Condition } from "./status/agent-view.ts";
import type { Sender, TailTask } from "./task/types.ts";

export interface OnDemandDeps extends Omit<ExactlyOnceDeps, "openSink" | "isExactlyOnce"> {
  readonly loadSink: () => Promise<ExactlyOnceDeps["openSink"]>;
}

/** Knows which entries ship exactly once. The code for that is loaded when the first of them starts. */
export class ExactlyOnceOnDemand {
  readonly #deps: OnDemandDeps;
  #entries: readonly Entry[] = [];
  #modes: ReadonlyMap<string, boolean> | undefined;
  #loaded: ExactlyOnce | undefined;

  constructor(deps: OnDemandDeps) {
    this.#deps = deps;
  }

  /** Undefined: no exactly-once entry has started yet. */
  get sink(): TransactionalSink | undefined {
    return this.#loaded?.sink;
  }

  get conditions(): readonly Condition[] {
    return this.#loaded?.conditions ?? [];
  }

  /** Has an exactly-once task used this topic? */
  shipsTo(topic: string): boolean {
    return this.#loaded?.shipsTo(topic) === true;
  }

  /** Call this with the whole list before anything of it starts or stops. */
  follow(entries: readonly Entry[]): void {
    this.#entries = entries;
    this.#modes = undefined;
  }

  async load(): Promise<(entry: FileEntry, sender: Sender, start: StartOn) => TailTask> {
    const [{ ExactlyOnce }, openSink] = await Promise.all([
      import("./positions/exactly-once.ts"),
      this.#deps.loadSink(),
    ]);
    this.#loaded ??= new ExactlyOnce({
      ...this.#deps,
      openSink,
      isExactlyOnce: (path) => this.#modeOf(path),
    });
    const loaded = this.#loaded;
    return (entry, sender, start) => loaded.startTask(entry, sender, start);
  }

  /** See {@link ExactlyOnce.close}. */
  async close(options: { readonly signal: AbortSignal }): Promise<void> {
    await this.#loaded?.close(options);
  }

  #modeOf(entryPath: string): boolean | undefined {
    this.#modes ??= new Map(this.#entries.map((entry) => [entry.path, isExactlyOnce(entry)]));
    return this.#modes.get(entryPath);
  }
}

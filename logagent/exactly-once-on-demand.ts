import type { Entry, FileEntry } from "../conf/collect-config.ts";
import { isExactlyOnce } from "../conf/delivery-field.ts";
import type { Beginning } from "./positions/beginning.ts";
import type { ExactlyOnce, ExactlyOnceDeps, StartOn } from "./positions/exactly-once.ts";
import type { TransactionalSink } from "./sink/transactional-port.ts";
import type { Condition } from "./status/agent-view.ts";
import type { Sender, TailDeps, TailTask } from "./task/types.ts";

export interface OnDemandDeps
  extends Omit<ExactlyOnceDeps, "openSink" | "isExactlyOnce" | "whenNoTaskStops"> {
  readonly loadSink: () => Promise<ExactlyOnceDeps["openSink"]>;
}

/**
 * Knows which entries ship exactly once. The code for that is loaded when the first of them starts: `loadSink` (open-sinks.ts) gives the
 * transactional sink, and positions/exactly-once.ts keeps one such sink and its sessions for the current identity.
 */
export class ExactlyOnceOnDemand {
  readonly #deps: OnDemandDeps;
  #entries: readonly Entry[] = [];
  #modes: ReadonlyMap<string, boolean> | undefined;
  #whenNoTaskStops: ExactlyOnceDeps["whenNoTaskStops"];
  /** By the path of the entry. A beginning outlasts a change of its entry. */
  readonly #beginnings = new Map<string, Beginning>();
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
  follow(entries: readonly Entry[], whenNoTaskStops?: () => Promise<void>): void {
    this.#whenNoTaskStops = whenNoTaskStops;
    this.#entries = entries;
    this.#modes = undefined;
    for (const path of this.#beginnings.keys())
      if (this.#modeOf(path) !== true) this.#beginnings.delete(path);
  }

  /** Looks at the files of an entry that the checkpoints do not know. Rejects with the signal's reason. */
  async noteBeginning(
    entry: FileEntry,
    deps: TailDeps,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    if (deps.checkpoints.wasApplied(entry.path) || this.#beginnings.has(entry.path)) return;
    const { Beginning } = await import("./positions/beginning.ts");
    const beginning = await Beginning.take(entry, deps, options);
    if (this.#modeOf(entry.path) === true) this.#beginnings.set(entry.path, beginning);
  }

  /** Call this after the merge. Undefined: the entry is not new. */
  enterBeginning(entry: FileEntry, deps: TailDeps): Beginning | undefined {
    const beginning = this.#beginnings.get(entry.path);
    this.#beginnings.delete(entry.path);
    if (deps.checkpoints.wasApplied(entry.path)) return undefined;
    beginning?.enter(entry, deps);
    return beginning;
  }

  async load(): Promise<(entry: FileEntry, sender: Sender, start: StartOn) => TailTask> {
    const [{ ExactlyOnce }, openSink] = await Promise.all([
      import("./positions/exactly-once.ts"),
      this.#deps.loadSink(),
    ]);
    this.#loaded ??= new ExactlyOnce({
      ...this.#deps,
      openSink,
      whenNoTaskStops: async () => await this.#whenNoTaskStops?.(),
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

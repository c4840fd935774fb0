import { join } from "node:path";
import type { Disk } from "../../base/fs/disk.ts";
import { mayExist } from "../../base/fs/file-stats.ts";
import { type Entry, isFileEntry } from "../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../conf/collect/inputs/file.ts";
import type { Condition } from "../../conf/diagnostics/problems.ts";
import type { TransactionalSink } from "../outputs/output.ts";
import type { ExactlyOnce, ExactlyOnceDeps } from "./exactly-once.ts";

/** In the checkpoint folder of agents before 0.4.0. */
const BEGINNINGS_FILE = "beginnings.json";

export interface LazyExactlyOnceDeps
  extends Omit<ExactlyOnceDeps, "openSink" | "registry" | "isExactlyOnce" | "whenNoTaskStops"> {
  readonly loadSink: () => Promise<ExactlyOnceDeps["openSink"]>;
  readonly disk: Disk;
}

/**
 * Tracks which entries ship exactly once, and loads the transactional sink and {@link ExactlyOnce} when the first of
 * them starts.
 */
export class LazyExactlyOnce {
  readonly #deps: LazyExactlyOnceDeps;
  #entries: readonly Entry[] = [];
  #modes: ReadonlyMap<string, boolean> | undefined;
  #whenNoTaskStops: ExactlyOnceDeps["whenNoTaskStops"];
  #migrated: Promise<void> | undefined;
  #loaded: ExactlyOnce | undefined;

  constructor(deps: LazyExactlyOnceDeps) {
    this.#deps = deps;
  }

  /** Undefined until an exactly-once entry has started. */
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

  /** Call with the full list before any of its tasks starts or stops. */
  setEntries(entries: readonly Entry[], whenNoTaskStops?: () => Promise<void>): void {
    this.#whenNoTaskStops = whenNoTaskStops;
    this.#entries = entries;
    this.#modes = undefined;
    // `load()` retries, and its task reports the failure.
    this.#migrateOnce().catch(() => undefined);
  }

  async load(registry: ExactlyOnceDeps["registry"]): Promise<ExactlyOnce> {
    const [{ ExactlyOnce }, openSink] = await Promise.all([
      import("./exactly-once.ts"),
      this.#deps.loadSink(),
      this.#migrateOnce(),
    ]);
    this.#loaded ??= new ExactlyOnce({
      ...this.#deps,
      registry,
      openSink,
      whenNoTaskStops: async () => await this.#whenNoTaskStops?.(),
      isExactlyOnce: (path) => this.#modeOf(path),
    });
    return this.#loaded;
  }

  /** See {@link ExactlyOnce.close}. */
  async close(options: { readonly signal: AbortSignal }): Promise<void> {
    await this.#loaded?.close(options);
    await this.#migrated?.catch(() => undefined);
  }

  #migrateOnce(): Promise<void> {
    this.#migrated ??= this.#migrate().catch((error: unknown) => {
      this.#migrated = undefined;
      throw error;
    });
    return this.#migrated;
  }

  async #migrate(): Promise<void> {
    const path = join(this.#deps.checkpoints.folder, BEGINNINGS_FILE);
    if (!mayExist(path)) return;
    const { migrateBeginnings } = await import("./beginnings.ts");
    await migrateBeginnings(this.#entries.filter(isFileEntry).filter(isExactlyOnce), { ...this.#deps, path });
  }

  #modeOf(entryPath: string): boolean | undefined {
    this.#modes ??= new Map(this.#entries.map((entry) => [entry.path, isExactlyOnce(entry)]));
    return this.#modes.get(entryPath);
  }
}

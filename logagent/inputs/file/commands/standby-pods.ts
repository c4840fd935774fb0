import type { AgentConfig } from "../../../../conf/agent/config.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { relatedKinds } from "../../../../conf/collect/metadata-fields.ts";
import { readOnlyDisk } from "../../../state/checkpoints/null-disk.ts";
import type { CachedPod, PodCache } from "../metadata/pod-cache.ts";
import { openPodCache } from "../metadata/sources.ts";
import type { HeldFiles } from "../registry/held-files.ts";
import type { TailDeps } from "../task/context.ts";

interface StandbyPodsDeps extends Pick<TailDeps, "clock" | "logger"> {
  readonly held: readonly HeldFiles[];
}

/** A standby's watch of the node's pods. The API server has forgotten a deleted pod by the time that its files are handed over. */
export class StandbyPods {
  readonly #config: AgentConfig;
  readonly #deps: StandbyPodsDeps;
  #cache: PodCache | undefined;
  /** By the kinds of objects that they watch besides pods. */
  readonly #releases = new Map<string, () => Promise<void>>();

  constructor(config: AgentConfig, deps: StandbyPodsDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  get all(): Iterable<CachedPod> {
    return this.#cache?.all ?? [];
  }

  /** A watch that fails is no reason to stay unready, because the running agent's fails too. */
  get whyUnready(): string | undefined {
    const watch = this.#cache?.podWatch;
    return watch?.hasListed === false && watch.failure === undefined ? "pods not listed yet" : undefined;
  }

  async watchFor(entries: readonly FileEntry[]): Promise<void> {
    // A deleted pod is kept for as long as one of its files is held.
    const all = () =>
      this.#deps.held
        .flatMap((held) => [...held.all])
        .map(({ logPath: path }) => ({ id: path, path, offset: 0 }));
    for (const entry of entries) {
      const kinds = entry.kubernetes && relatedKinds(entry);
      if (kinds === undefined || this.#releases.has(`${kinds}`)) continue;
      this.#cache ??= await openPodCache(
        { ...this.#deps, checkpoints: { all }, disk: readOnlyDisk },
        this.#config,
      );
      this.#releases.set(`${kinds}`, this.#cache.use(kinds));
    }
  }

  /** Stops watching, and keeps the pods. */
  async close(): Promise<void> {
    const releases = [...this.#releases.values()];
    this.#releases.clear();
    await Promise.all(releases.map((release) => release()));
  }
}

import { isDeepStrictEqual } from "node:util";
import PQueue from "p-queue";
import { z } from "zod";
import { errorMessage } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { type VersionedFile, versionedFile } from "../../../state/versioned-file.ts";
import { type Pod, podSchema } from "./pod.ts";
import { parsePodPath } from "./pod-path.ts";
import { type PodListener, type WatchOptions, watchPods } from "./watch-pods.ts";

const FORMAT_VERSION = 1;
/** A deleted pod is kept for this long even if no checkpoint names it, because its files may not have been found yet. */
export const DELETED_KEPT_MS = 600_000;

const fileSchema = z.object({
  pods: z.array(z.object({ pod: podSchema, deletedAtMs: z.number().optional() })),
});

type Cached = z.output<typeof fileSchema>["pods"][number];

export interface PodCacheOptions extends Omit<WatchOptions, "listener" | "signal"> {
  readonly disk: Disk;
  readonly path: string;
  readonly checkpoints: Pick<CheckpointStore, "all">;
  readonly logger: Logger;
}

/** The pods of this node, and the deleted ones whose files may still be shipped. It is saved, for use after a restart. */
export class PodCache implements PodListener {
  /** Why the cache is not up to date. `sinceMs` is monotonic. */
  failure: { readonly reason: string; readonly sinceMs: number } | undefined;
  readonly #options: PodCacheOptions;
  readonly #file: VersionedFile<z.output<typeof fileSchema>>;
  /** By `logId`. */
  readonly #pods = new Map<string, Cached>();
  readonly #saves = new PQueue({ concurrency: 1 });
  /** Whether the running watch has listed the pods. */
  #hasListed = false;
  #watch: { users: number; readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  private constructor(options: PodCacheOptions) {
    this.#options = options;
    this.#file = versionedFile({ ...options, version: FORMAT_VERSION, parse: fileSchema.parse });
  }

  static async open(options: PodCacheOptions): Promise<PodCache> {
    const cache = new PodCache(options);
    try {
      for (const cached of (await cache.#file.read())?.pods ?? []) cache.#pods.set(cached.pod.logId, cached);
    } catch (error) {
      options.logger.warn({ reason: errorMessage(error) }, "saved pod metadata is ignored");
    }
    return cache;
  }

  get nodeName(): string {
    return this.#options.nodeName;
  }

  /** Returns the same object until the pod's metadata changes. */
  get(logId: string): Pod | undefined {
    return this.#pods.get(logId)?.pod;
  }

  /** False for an unknown pod, and for a saved one whose labels may have changed while no watch ran. */
  isCurrent(logId: string): boolean {
    const cached = this.#pods.get(logId);
    return cached !== undefined && (this.#hasListed || cached.deletedAtMs !== undefined);
  }

  /** Watches the API server for as long as there is a user. Call the result once, to stop being one. */
  use(): () => Promise<void> {
    if (this.#watch === undefined) {
      const stop = new AbortController();
      this.#watch = {
        users: 0,
        stop,
        done: watchPods({ ...this.#options, listener: this, signal: stop.signal }),
      };
    }
    const watch = this.#watch;
    watch.users += 1;
    return async () => {
      watch.users -= 1;
      if (watch.users > 0) return;
      this.#watch = undefined;
      this.#hasListed = false;
      watch.stop.abort();
      await watch.done;
      await this.#saves.onIdle();
    };
  }

  listed(pods: readonly Pod[]): void {
    this.#hasListed = true;
    const present = new Set(pods.map(({ logId }) => logId));
    for (const [logId, { pod }] of this.#pods) if (!present.has(logId)) this.#set(pod, true);
    for (const pod of pods) this.#set(pod, false);
    this.#prune();
  }

  changed(pod: Pod, isDeleted: boolean): void {
    this.#set(pod, isDeleted);
    if (isDeleted) this.#prune();
  }

  failed(reason: string): void {
    const { clock, logger } = this.#options;
    if (this.failure === undefined) logger.warn({ reason }, "cannot watch pods");
    this.failure = { reason, sinceMs: this.failure?.sinceMs ?? clock.monotonicMs() };
  }

  responded(): void {
    if (this.failure !== undefined) this.#options.logger.info("watching pods again");
    this.failure = undefined;
  }

  #set(pod: Pod, isDeleted: boolean): void {
    const known = this.#pods.get(pod.logId);
    // Most events are changes of the pod's status.
    if (isDeepStrictEqual(known?.pod, pod) && isDeleted === (known?.deletedAtMs !== undefined)) return;
    this.#pods.set(pod.logId, { pod, deletedAtMs: isDeleted ? this.#options.clock.wallMs() : undefined });
    this.#save();
  }

  #prune(): void {
    const { clock, checkpoints } = this.#options;
    const beforeMs = clock.wallMs() - DELETED_KEPT_MS;
    const expired = new Set(
      this.#pods
        .values()
        .flatMap(({ pod, deletedAtMs = beforeMs }) => (deletedAtMs < beforeMs ? [pod.logId] : [])),
    );
    if (expired.size === 0) return;
    for (const { path } of checkpoints.all()) expired.delete(parsePodPath(path)?.logId ?? "");
    for (const logId of expired) this.#pods.delete(logId);
    if (expired.size > 0) this.#save();
  }

  /** A waiting save includes all changes until it starts. */
  #save(): void {
    if (this.#saves.size > 0) return;
    void this.#saves.add(() =>
      this.#file
        .write({ pods: [...this.#pods.values()] })
        .catch((error: unknown) =>
          this.#options.logger.warn({ reason: errorMessage(error) }, "cannot save pod metadata"),
        ),
    );
  }
}

import { isDeepStrictEqual } from "node:util";
import PQueue from "p-queue";
import { z } from "zod";
import { errorMessage } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import { type VersionedFile, versionedFile } from "../../../../base/fs/versioned-file.ts";
import { RELATED_KINDS, type RelatedKind } from "../../../../conf/collect/metadata-fields.ts";
import { type PodPath, parsePodPath, splitLogId } from "../../../files/pod-path.ts";
import { statOf } from "../../../files/stat.ts";
import { type Checkpoint, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { type Pod, podOf, podSchema, type Related, relatedOf, relatedSchema } from "./pod.ts";
import { storageOf } from "./pod-storage.ts";
import { SharedWatch, type SharedWatchOptions } from "./shared-watch.ts";

const FORMAT_VERSION = 1;
/** A deleted pod is kept for this long even if no checkpoint names it, because its files may not have been found yet. */
export const DELETED_KEPT_MS = 600_000;

const fileSchema = z.object({
  pods: z.array(
    z.object({
      pod: podSchema,
      namespace: relatedSchema.optional(),
      node: relatedSchema.optional(),
      deletedAtMs: z.number().optional(),
      /** The persistent volume of each claim. */
      claims: z.record(z.string(), z.string()).optional(),
      /** The agent has read one of its volumes. */
      isRead: z.boolean().optional(),
      /** By checkpoint ID, the size of each file in a persistent volume that had unshipped bytes when the pod exited. */
      ends: z.record(z.string(), z.number()).optional(),
      /** By `PodPath.instance`, the log of each container that has exited: its `stableKeyOf`, and its size after the exit. */
      finalLogs: z.record(z.string(), z.object({ file: z.string(), size: z.number() })).optional(),
    }),
  ),
});

/** A pod keeps its namespace and node, because its files can outlive them. */
export type CachedPod = z.output<typeof fileSchema>["pods"][number];

/** The pods that this process has seen as a standby. */
export type StandbyPodsView = () => Iterable<CachedPod>;

export interface PodCacheOptions extends Omit<SharedWatchOptions<Pod>, "resource" | "store"> {
  readonly nodeName: string;
  readonly keepsStorage?: boolean;
  readonly disk: Disk;
  readonly path: string;
  readonly checkpoints: { all(): Iterable<Pick<Checkpoint, "id" | "path" | "offset">> };
  readonly standbyPods?: StandbyPodsView | undefined;
}

/** The pods of this node, and the deleted ones whose files may still be shipped. It is saved, for use after a restart. */
export class PodCache {
  readonly podWatch: SharedWatch<Pod>;
  readonly relatedWatches: Readonly<Record<RelatedKind, SharedWatch<Related>>>;
  /** The reader of the pods' volumes. `podOf` names the pod whose metadata a file in a volume gets. */
  volumes: { changed(): void; podOf(path: string): Pick<PodPath, "logId"> | undefined } | undefined;
  readonly #options: PodCacheOptions;
  readonly #file: VersionedFile<z.output<typeof fileSchema>>;
  /** By `logId`. */
  readonly #pods = new Map<string, CachedPod>();
  /** By name. */
  readonly #related = { namespace: new Map<string, Related>(), node: new Map<string, Related>() };
  readonly #saves = new PQueue({ concurrency: 1 });
  /** Until the first list. */
  #standbyPods: StandbyPodsView | undefined;

  private constructor(options: PodCacheOptions) {
    this.#options = options;
    this.#standbyPods = options.standbyPods;
    this.#file = versionedFile({ ...options, version: FORMAT_VERSION, parse: fileSchema.parse });
    this.relatedWatches = {
      namespace: this.#relatedWatch("namespace", ""),
      node: this.#relatedWatch("node", `metadata.name=${options.nodeName}`),
    };
    this.podWatch = new SharedWatch({
      ...options,
      resource: {
        name: "pods",
        fieldSelector: `spec.nodeName=${options.nodeName}`,
        parse: (value) =>
          options.keepsStorage ? { ...podOf(value), storage: storageOf(value) } : podOf(value),
      },
      store: {
        listed: (pods) => this.#listed(pods),
        changed: (pod, isDeleted) => this.#changed(pod, isDeleted),
      },
    });
  }

  static async open(options: PodCacheOptions): Promise<PodCache> {
    const cache = new PodCache(options);
    try {
      for (const cached of (await cache.#file.read())?.pods ?? []) cache.#pods.set(cached.pod.logId, cached);
    } catch (error) {
      options.logger.warn({ reason: errorMessage(error) }, "saved pod metadata is ignored");
    }
    cache.#addStandbyPods();
    return cache;
  }

  get nodeName(): string {
    return this.#options.nodeName;
  }

  /** Returns the same object until the pod's metadata changes. */
  get(logId: string): CachedPod | undefined {
    return this.#pods.get(logId);
  }

  get all(): IteratorObject<CachedPod> {
    return this.#pods.values();
  }

  /** Remembers the persistent volume that a pod's claim is bound to. */
  bind(logId: string, { claim, volume }: Readonly<Record<"claim" | "volume", string>>): void {
    const cached = this.#pods.get(logId);
    if (cached !== undefined) this.#put({ ...cached, claims: { ...cached.claims, [claim]: volume } });
  }

  markRead(logId: string): void {
    const cached = this.#pods.get(logId);
    if (cached !== undefined && cached.isRead !== true) this.#put({ ...cached, isRead: true });
  }

  /** Remembers where a pod that has exited stopped writing. */
  addEnds(logId: string, ends: Readonly<Record<string, number>>): void {
    const cached = this.#pods.get(logId);
    if (cached !== undefined) this.#put({ ...cached, ends: { ...cached.ends, ...ends } });
  }

  /** False for an unknown pod, and for a saved one whose labels may have changed while no watch ran. */
  isCurrent(logId: string): boolean {
    const cached = this.#pods.get(logId);
    return cached !== undefined && (this.podWatch.hasListed || cached.deletedAtMs !== undefined);
  }

  /** Watches the API server for as long as there is a user. Call the result once, to stop being one. */
  use(kinds: readonly RelatedKind[]): () => Promise<void> {
    const releases = [this.podWatch, ...kinds.map((kind) => this.relatedWatches[kind])].map((watch) =>
      watch.use(),
    );
    return async () => {
      await Promise.all(releases.map((release) => release()));
      await this.#saves.onIdle();
    };
  }

  /** The standby's labels are newer than the saved ones, but it knows nothing about volumes. */
  #addStandbyPods(): void {
    for (const seen of this.#standbyPods?.() ?? [])
      this.#put({ ...seen, ...this.#pods.get(seen.pod.logId), pod: seen.pod });
  }

  #listed(pods: readonly Pod[]): void {
    this.#addStandbyPods();
    this.#standbyPods = undefined;
    const present = new Set(pods.map(({ logId }) => logId));
    for (const [logId, { pod }] of this.#pods) if (!present.has(logId)) this.#set(pod, true);
    for (const pod of pods) this.#set(pod, false);
    for (const pod of pods) this.noteFinalLogs(pod);
    this.#prune();
  }

  #changed(pod: Pod, isDeleted: boolean): void {
    this.#set(pod, isDeleted);
    this.noteFinalLogs(pod);
    if (isDeleted) this.#prune();
  }

  /** Lets the next run tell that a log which was deleted in between had no more lines. */
  noteFinalLogs({ logId, statuses = {} }: Pod): void {
    const cached = this.#pods.get(logId);
    const hasExits = Object.values(statuses).some((one) => one.isFinished === true || one.restartCount > 0);
    if (cached === undefined || !hasExits) return;
    const logs = [...this.#options.checkpoints.all()].flatMap(({ path }) => {
      const where = path.includes(logId) ? parsePodPath(path) : undefined;
      return where?.logId === logId && path.endsWith(".log") ? { ...where, path } : [];
    });
    const finalLogs: NonNullable<CachedPod["finalLogs"]> = {};
    for (const { path, container, restartCount, instance } of logs) {
      // While a container may restart, the possible loss of its newest known log also stands for later logs.
      const hasSuccessor = logs.some(
        (one) => one.container === container && one.restartCount === restartCount + 1,
      );
      const status = statuses[container];
      const isLast = status?.isFinished === true && status.restartCount === restartCount;
      const stats = hasSuccessor || isLast ? statOf(path) : undefined;
      const log = stats
        ? { file: stableKeyOf(stats), size: Number(stats.size) }
        : cached.finalLogs?.[instance];
      if (log !== undefined) finalLogs[instance] = log;
    }
    if (!isDeepStrictEqual(finalLogs, cached.finalLogs ?? {})) this.#put({ ...cached, finalLogs });
  }

  #relatedWatch(kind: RelatedKind, fieldSelector: string): SharedWatch<Related> {
    const byName = this.#related[kind];
    const add = (objects: readonly Related[]) => {
      for (const object of objects) byName.set(object.name, object);
      for (const { pod, deletedAtMs } of this.#pods.values()) this.#set(pod, deletedAtMs !== undefined);
    };
    return new SharedWatch({
      ...this.#options,
      resource: { name: `${kind}s`, fieldSelector, parse: relatedOf },
      store: {
        listed: (objects) => {
          byName.clear();
          add(objects);
        },
        changed: (object, isDeleted) => (isDeleted ? byName.delete(object.name) : add([object])),
      },
    });
  }

  #set(pod: Pod, isDeleted: boolean): void {
    const known = this.#pods.get(pod.logId);
    const cached: CachedPod = { pod };
    if (known?.claims) cached.claims = known.claims;
    if (known?.isRead) cached.isRead = true;
    if (known?.ends) cached.ends = known.ends;
    if (known?.finalLogs) cached.finalLogs = known.finalLogs;
    if (isDeleted) cached.deletedAtMs = known?.deletedAtMs ?? this.#options.clock.wallMs();
    const names = { namespace: splitLogId(pod.logId).namespace, node: this.nodeName };
    for (const kind of RELATED_KINDS) {
      const [own, current] = [known?.[kind], this.#related[kind].get(names[kind])];
      // The name of a deleted pod's namespace may belong to a new one by now.
      const mayBeDeleted = isDeleted || !this.podWatch.hasListed;
      const related = mayBeDeleted && own?.uid !== current?.uid ? (own ?? current) : (current ?? own);
      if (related !== undefined) cached[kind] = related;
    }
    // Most events are changes of a status.
    if (!isDeepStrictEqual(known, cached)) this.#put(cached);
  }

  #put(cached: CachedPod): void {
    this.#pods.set(cached.pod.logId, cached);
    this.#save();
    this.volumes?.changed();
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
    const offsets = new Map<string, number>();
    for (const { id, path, offset } of checkpoints.all()) {
      offsets.set(id, offset);
      expired.delete((this.volumes?.podOf(path) ?? parsePodPath(path))?.logId ?? "");
    }
    for (const [logId, { ends = {} }] of this.#pods)
      if (Object.entries(ends).some(([id, end]) => (offsets.get(id) ?? end) < end)) expired.delete(logId);
    for (const logId of expired) this.#pods.delete(logId);
    if (expired.size === 0) return;
    this.#save();
    this.volumes?.changed();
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

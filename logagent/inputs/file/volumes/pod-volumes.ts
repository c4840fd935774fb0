// The entry point of this folder, which is loaded only for an entry with `kubernetes.volumes`.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { z } from "zod";
import type { Abortable } from "../../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { Wakeable } from "../../../../base/async/wakeable.ts";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { invariant } from "../../../../base/invariant.ts";
import { apiClient } from "../../../../base/kubernetes/api-client.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { type PodPath, splitLogId } from "../../../files/pod-path.ts";
import { realPathOf } from "../../../files/stat.ts";
import type { InputDeps } from "../../input.ts";
import type { InputTask } from "../../task.ts";
import type { OwnerConfig } from "../discovery/owners.ts";
import type { CachedPod, PodCache } from "../metadata/pod-cache.ts";
import { PodSource } from "../metadata/pod-source.ts";
import type { LinkedVolumes, SourceContext, TailDeps } from "../task/context.ts";
import type { MetadataSource } from "../task/file-settings.ts";
import {
  earlierWriter,
  mountsOf,
  namedIn,
  type PodMount,
  podPathOf,
  type Selection,
  selectionOf,
} from "./catalog.ts";
import { findVolume, type Unavailable } from "./kubelet-folder.ts";
import { removeLink, VolumeLink } from "./link.ts";
import {
  awaitsMetadata,
  closeFiles,
  closeIdleFiles,
  leaveBuffer,
  type Reader,
  type ReleaseDeps,
  reportUnwatched,
  scanOnceMore,
  scanSoon,
} from "./release.ts";
import { UnknownPods } from "./unknown-pods.ts";

/** How often a starting pod's volume is looked for. A container needs longer to start. */
const STARTING_MS = 100;
const UPDATE_MS = 1_000;
/** A pod that was deleted by force, or while it started, may still write for this long. */
const STOPPING_MS = 3_000;
/** The first scan waits this long for the links. `from: end` would otherwise take the existing files for new ones. */
const FIRST_LIST_MS = 10_000;
const CLAIM = { timeoutMs: 10_000, retryMs: 2_000 } as const;
const LISTED_PROBLEMS_MAX = 3;

const claimSchema = z.object({ spec: z.object({ volumeName: z.string().regex(/^[a-z0-9][a-z0-9.-]*$/) }) });

export interface VolumeDeps extends Required<Pick<TailDeps, "volumes" | "openMetadata">> {
  /** Registers a tail task. It calls the result when it has closed its files. */
  join(reader: Reader): () => void;
}

/** Resolves with a function that starts the task, once the volumes of the running pods are linked. */
export async function volumeTask(
  volumes: PodVolumes,
  start: (deps: VolumeDeps) => InputTask,
  { signal }: Abortable,
): Promise<() => InputTask> {
  const release = volumes.use();
  await volumes.whenLinked({ signal });
  if (signal.aborted) await release();
  return () => {
    const task = start({
      volumes,
      join: (reader) => volumes.join(reader),
      openMetadata: (context) => volumes.openMetadata(context),
    });
    const stop = task.stop.bind(task);
    let stopped: Promise<void> | undefined;
    return Object.assign(task, {
      stop: (options: Parameters<InputTask["stop"]>[0]) => (stopped ??= stop(options).finally(release)),
    });
  };
}

/**
 * Links the volumes that the entries select into the data directory, and releases each when its pod has exited. The links follow from
 * the cached pods and the config alone, so they have no state of their own.
 */
export class PodVolumes implements LinkedVolumes {
  readonly #cache: PodCache;
  readonly #deps: InputDeps & ReleaseDeps;
  readonly #readers = new Set<Reader>();
  readonly #loop: Wakeable;
  readonly #unknownPods: UnknownPods;
  /** By folder name. A link stays here until its files are closed. */
  readonly #links = new Map<string, VolumeLink>();
  /** The links that are being released, including those that another pod's link has replaced. */
  readonly #releases = new Set<VolumeLink>();
  /** The folders that get no link until the watch is back, because their waiting files would block a pod's deletion. */
  readonly #suspended = new Set<string | undefined>();
  readonly #holds = new Set<{ readonly logPath: string; readonly close: () => void }>();
  readonly #selections = new WeakMap<OwnerConfig, Selection>();
  /** Since when each pod is stopping, by `logId`. Monotonic. */
  readonly #stoppingSinceMs = new Map<string, number>();
  /** The claims that are being requested, by `logId/claim`, each with the error of the request before. */
  readonly #claims = new Map<
    string,
    { readonly logId: string; isPending: boolean; failure: string | undefined }
  >();
  #unavailable: readonly (Unavailable & { readonly mount: PodMount })[] = [];
  #catalog: ReadonlyMap<string | undefined, readonly PodMount[]> | undefined;
  #users = 0;
  #running: Promise<void> | undefined;

  constructor(cache: PodCache, deps: InputDeps) {
    this.#cache = cache;
    this.#deps = { ...deps, readers: this.#readers };
    this.#loop = new Wakeable(deps.clock);
    this.#unknownPods = new UnknownPods(cache, deps);
    cache.volumes = this;
    this.changed();
  }

  /** Call this when a cached pod has changed. */
  changed(): void {
    this.#catalog = undefined;
    this.#deps.owners.selectPodsBy((entry, path) => {
      const mount = this.#mountOf(path);
      if (mount === undefined) return undefined;
      const link = this.#links.get(mount.folder ?? "");
      // Without a link, only the disk buffer has the file, and any pod that mounted its claim may have written it.
      const writers = link === undefined ? this.#mountsAt(path) : [mount];
      if (writers.some(({ cached }) => this.#selectionOf(entry).selectsPod(cached))) return true;
      // The files of a pod that has lost its label stay with their entry, which closes them when the link is released.
      const isLeaving = link?.mount.uid === mount.uid && this.#entriesFor(mount).length === 0;
      return isLeaving && link.entries.includes(entry.path);
    });
    this.#loop.wake();
  }

  /** Keeps the links up to date for as long as there is a user. Call the result once, to stop being one. */
  use(): () => Promise<void> {
    const releaseWatch = this.#cache.use([]);
    this.#users += 1;
    this.#running ??= this.#run();
    return async () => {
      this.#users -= 1;
      this.#loop.wake();
      await releaseWatch();
    };
  }

  /** Also resolves if the API server is unavailable, or the signal is aborted. */
  async whenLinked({ signal }: Abortable): Promise<void> {
    const { clock } = this.#deps;
    const { podWatch } = this.#cache;
    for (let waitedMs = 0; waitedMs < FIRST_LIST_MS && !signal.aborted; waitedMs += STARTING_MS) {
      this.#update();
      const isAsking = this.#claims.values().some(({ failure }) => failure === undefined);
      if (podWatch.failure !== undefined || (podWatch.hasListed && !isAsking)) return;
      await sleepUnlessAborted(clock, STARTING_MS, { signal });
    }
  }

  join(reader: Reader): () => void {
    this.#readers.add(reader);
    return () => this.#readers.delete(reader);
  }

  openMetadata({ entry, deps }: SourceContext): MetadataSource {
    invariant(entry.kubernetes !== undefined, "an entry for volumes has `kubernetes`");
    const pods = new PodSource(entry, entry.kubernetes, { cache: this.#cache, clock: deps.clock });
    const requiresMetadata = pods.decidesRules && entry.missingMetadata !== "ship";
    const problemsOf = () => [
      ...pods.problems,
      ...(requiresMetadata ? this.#unknownPods.problems.slice(0, LISTED_PROBLEMS_MAX) : []),
      ...this.#problemsOf(entry).slice(0, LISTED_PROBLEMS_MAX),
    ];
    return {
      decidesRules: pods.decidesRules,
      get problems() {
        return problemsOf();
      },
      lookUp: (path, mayWait, at) => {
        const earlier = at && earlierWriter(this.#mountsAt(path), at);
        if (requiresMetadata && earlier === undefined && this.#mayHaveUnknownWriter(path))
          return pods.lookUpPod(undefined, mayWait);
        const found = pods.lookUpPod(earlier ? podPathOf(earlier.mount) : this.podOf(path), mayWait);
        if (earlier === undefined || found === "waiting") return found;
        return found === "excluded" ? { excludedUntil: earlier.until } : { ...found, until: earlier.until };
      },
      close: () => pods.close(),
    };
  }

  podOf(path: string): PodPath | undefined {
    const mount = this.#mountOf(path);
    return mount && podPathOf(mount);
  }

  isLink(path: string): boolean {
    return this.#links.get(this.#folderOf(path) ?? "")?.path === path;
  }

  leadsOutside(folder: string): boolean {
    const link = this.#links.get(this.#folderOf(folder) ?? "");
    if (link === undefined || !`${folder}/`.startsWith(`${link.path}/`)) return false;
    const real = realPathOf(folder);
    return real !== undefined && link.restOf(real) === undefined;
  }

  resolve(real: string, logPath: string): ReturnType<LinkedVolumes["resolve"]> {
    const folder = this.#folderOf(logPath);
    // A search may also list the real directory of an open file.
    const links = folder === undefined ? [...this.#links.values()] : [this.#links.get(folder) ?? []].flat();
    const link = links.find((one) => one.has(logPath) || one.restOf(logPath) !== undefined);
    const rest = link?.restOf(real);
    if (link === undefined || rest === undefined) return undefined;
    return { linked: link.path + rest, inContainer: link.mount.path + rest };
  }

  hold(logPath: string, close: () => void): Disposable {
    const hold = { logPath, close };
    this.#holds.add(hold);
    return { [Symbol.dispose]: () => void this.#holds.delete(hold) };
  }

  async #run(): Promise<void> {
    const { signal } = new AbortController();
    do {
      const isStarting = this.#unavailable.some(
        ({ mount }) => mount.cached.pod.storage?.state === "starting",
      );
      await this.#loop.pause(isStarting ? STARTING_MS : UPDATE_MS, signal);
      this.#update();
    } while (this.#users > 0);
    this.#running = undefined;
  }

  /** Makes the links follow the pods and the entries. */
  #update(): void {
    const { owners } = this.#deps;
    const { podWatch } = this.#cache;
    const isWanted = (mount: PodMount) =>
      !this.#hasExited(mount.cached) && this.#entriesFor(mount).length > 0;
    const seesExits = this.#users > 0 && podWatch.failure === undefined;
    const unavailable: (Unavailable & { readonly mount: PodMount })[] = [];
    if (seesExits) this.#suspended.clear();
    for (const folder of new Set([...this.#mounts.keys(), ...this.#links.keys()])) {
      if (this.#suspended.has(folder)) continue;
      const wanted = this.#mounts.get(folder)?.filter(isWanted) ?? [];
      const link = this.#links.get(folder ?? "");
      if (link !== undefined && this.#releases.has(link)) continue;
      const current = wanted.find(({ uid }) => uid === link?.mount.uid);
      if (link !== undefined && current !== undefined) {
        link.mount = current;
        link.entries = this.#entriesFor(current);
        for (const mount of wanted) if (mount.volume === undefined) this.#askForVolume(mount);
        for (const { cached } of wanted) this.#cache.markRead(cached.pod.logId);
        link.isPinned = seesExits;
        // Without the watch, nothing tells when the pod exits.
        if (!seesExits && link.blocksDeletion) this.#unblockDeletion(link);
        continue;
      }
      let isLinked = false;
      for (const mount of wanted) {
        const failure = isLinked ? undefined : this.#link(mount);
        if (failure === undefined) isLinked = true;
        else unavailable.push({ ...failure, mount });
      }
      if (link !== undefined) this.#startRelease(link, isLinked);
    }
    this.#unavailable = unavailable;
    for (const logId of this.#stoppingSinceMs.keys())
      if (this.#cache.get(logId) === undefined) this.#stoppingSinceMs.delete(logId);
    for (const [key, { logId }] of this.#claims)
      if (this.#hasExited(this.#cache.get(logId))) this.#claims.delete(key);
    if (!podWatch.hasListed) return;
    for (const name of unlessSystemError(() => readdirSync(owners.links)) ?? [])
      if (!this.#links.has(name)) removeLink(join(owners.links, name));
  }

  #unblockDeletion(link: VolumeLink): void {
    closeIdleFiles(link, this.#deps);
    if (this.#users === 0 || !awaitsMetadata(link, this.#deps)) return;
    this.#suspended.add(link.mount.folder);
    this.#startRelease(link, false);
  }

  /** Returns why the volume can't be linked now. */
  #link(mount: PodMount): Unavailable | undefined {
    const { config, owners, scans, logger } = this.#deps;
    const { kubeletDir } = config.kubernetes;
    invariant(kubeletDir !== undefined, "an entry for volumes is rejected without kubeletDir");
    const { volume, folder } = mount;
    if (volume === undefined || folder === undefined) return this.#askForVolume(mount);
    const found = findVolume({ ...mount, volume }, { kubeletDir, mounts: scans.mounts });
    if ("code" in found) return found;
    const link = new VolumeLink(mount, found, join(owners.links, folder));
    try {
      link.create();
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      return { code: "volume-not-mounted", reason: `its link cannot be created: ${errorMessage(error)}` };
    }
    link.isPinned = this.#users > 0;
    link.entries = this.#entriesFor(mount);
    this.#links.set(folder, link);
    this.#cache.markRead(mount.cached.pod.logId);
    logger.info({ pod: `${mount.namespace}/${mount.pod}`, path: link.path }, "reading a pod's volume");
    this.changed();
    leaveBuffer(link, this.#deps);
    scanSoon(this.#readers);
    return undefined;
  }

  /** A pod names only its claim, and the kubelet names the directory after the persistent volume. */
  #askForVolume({ cached, namespace, name: claim }: PodMount): Unavailable {
    const { clock, config } = this.#deps;
    const { logId } = cached.pod;
    const key = `${logId}/${claim}`;
    const request = this.#claims.getOrInsertComputed(key, () => ({
      logId,
      isPending: false,
      failure: undefined,
    }));
    const ask = async () => {
      request.isPending = true;
      try {
        const resource = `namespaces/${namespace}/persistentvolumeclaims/${claim}`;
        const get = apiClient(config.kubernetes, process.env);
        for await (const body of get(resource, {}, AbortSignal.timeout(CLAIM.timeoutMs))) {
          const volume = claimSchema.safeParse(body).data?.spec.volumeName;
          if (volume === undefined) throw new Error("it is not bound");
          this.#cache.bind(logId, { claim, volume });
        }
        this.#claims.delete(key);
      } catch (error) {
        request.failure = errorMessage(error);
        await clock.sleep(CLAIM.retryMs);
        request.isPending = false;
      }
    };
    if (!request.isPending) void ask();
    const reason = `the agent cannot get its claim ${claim}: ${request.failure ?? "no response yet"}`;
    return { code: "volume-unsupported", reason };
  }

  #startRelease(link: VolumeLink, isRelinked: boolean): void {
    const { mount } = link;
    const mayReturn = mount.kind === "claim" || !this.#hasExited(this.#cache.get(mount.cached.pod.logId));
    const isReported = this.#suspended.has(mount.folder) && mount.kind !== "claim";
    if (isReported) reportUnwatched(link, this.#deps);
    const release = async () => {
      if (!isRelinked) {
        await scanOnceMore(link, () => this.#deps.owners.volumeEntries.map(({ path }) => path), this.#deps);
        removeLink(link.folder);
      }
      link.isPinned = false;
      for (const { logPath, close } of [...this.#holds]) if (link.has(logPath)) close();
      await closeFiles(link, { isRelinked, mayReturn, isReported }, this.#deps);
      if (!isRelinked) {
        this.#noteEnds(link);
        this.#links.delete(mount.folder ?? "");
      }
      this.#releases.delete(link);
      this.changed();
    };
    this.#releases.add(link);
    void Promise.resolve().then(release);
  }

  /** The next pod appends to the same files. The lines that are not shipped by then keep their pod's metadata. */
  #noteEnds(link: VolumeLink): void {
    if (link.mount.kind !== "claim") return;
    const unshipped = [...this.#deps.checkpoints.all()].filter(
      ({ path, offset, seen }) => seen > offset && link.has(path),
    );
    for (const [cached, files] of Map.groupBy(unshipped, ({ path }) => this.#mountOf(path)?.cached))
      if (cached !== undefined && this.#hasExited(cached))
        this.#cache.addEnds(cached.pod.logId, Object.fromEntries(files.map(({ id, seen }) => [id, seen])));
  }

  #hasExited(cached: CachedPod | undefined): boolean {
    const state = cached?.pod.storage?.state;
    if (cached === undefined || state === "exited") return true;
    if (state !== "stopping" && cached.deletedAtMs === undefined) return false;
    const nowMs = this.#deps.clock.monotonicMs();
    return nowMs - this.#stoppingSinceMs.getOrInsertComputed(cached.pod.logId, () => nowMs) >= STOPPING_MS;
  }

  /** The mounts of all cached pods, by folder name. Those of claims whose volumes are unknown have none. */
  get #mounts(): ReadonlyMap<string | undefined, readonly PodMount[]> {
    this.#catalog ??= Map.groupBy(mountsOf([...this.#cache.all]), ({ folder }) => folder);
    return this.#catalog;
  }

  /** Several pods can share a persistent volume. A file belongs to the one in its name, or else to the one that is linked. */
  #mountOf(path: string): PodMount | undefined {
    const folder = this.#folderOf(path);
    const mounts = this.#mountsAt(path);
    if (mounts.length <= 1) return mounts[0];
    const linked = this.#links.get(folder ?? "")?.mount.uid;
    // A StatefulSet's pods reuse their names.
    const named = namedIn(
      path.slice(`${this.#deps.owners.links}/${folder}`.length),
      mounts,
      // A claim's volume is known only after a request, and stays known when the pod loses its label.
      (mount) => mount.volume !== undefined || this.#entriesFor(mount).length > 0,
    );
    const likely = named.length > 0 ? named : mounts;
    // A suspended folder has no link, although the pod that it was linked to still runs.
    const isBeingRead = ({ cached }: PodMount) => cached.isRead === true && !this.#hasExited(cached);
    return likely.find(({ uid }) => uid === linked) ?? likely.find(isBeingRead) ?? likely.at(-1);
  }

  #mayHaveUnknownWriter(path: string): boolean {
    return this.#mountsAt(path).some(
      ({ kind, volume }) => kind === "claim" && volume !== undefined && this.#unknownPods.mayWriteTo(volume),
    );
  }

  #mountsAt(path: string): readonly PodMount[] {
    const folder = this.#folderOf(path);
    return (folder !== undefined && this.#mounts.get(folder)) || [];
  }

  #folderOf(path: string): string | undefined {
    const start = `${this.#deps.owners.links}/`;
    return path.startsWith(start) ? path.slice(start.length).split("/", 1)[0] : undefined;
  }

  /** The `path` of each entry that reads this mount. */
  #entriesFor({ cached, path }: PodMount): readonly string[] {
    return this.#deps.owners.volumeEntries.flatMap((entry) => {
      const { selectsPod, reaches } = this.#selectionOf(entry);
      return selectsPod(cached) && reaches(path) ? entry.path : [];
    });
  }

  #selectionOf(entry: OwnerConfig): Selection {
    return this.#selections.getOrInsertComputed(entry, selectionOf);
  }

  /** A pod that has not started has no volumes yet. A selector names pods that are expected to have the files. */
  #problemsOf(entry: OwnerConfig): readonly Problem[] {
    const { selectsPod, reaches } = this.#selectionOf(entry);
    const isRunning = (cached: CachedPod) =>
      cached.pod.storage?.state === "running" && cached.deletedAtMs === undefined && selectsPod(cached);
    const nameOf = (cached: CachedPod) => {
      const { namespace, pod } = splitLogId(cached.pod.logId);
      return `${namespace}/${pod}`;
    };
    const withoutVolume = (entry.kubernetes?.selector ? [...this.#cache.all] : []).filter(
      (cached) => isRunning(cached) && !cached.pod.storage?.mounts.some(({ path }) => reaches(path)),
    );
    const missed = [...this.#cache.all].filter(
      (cached) =>
        cached.pod.storage?.state === "exited" &&
        cached.pod.statuses !== undefined &&
        cached.isRead !== true &&
        cached.deletedAtMs === undefined &&
        selectsPod(cached) &&
        cached.pod.storage.mounts.some(({ path }) => reaches(path)),
    );
    return [
      ...this.#unavailable.flatMap(({ mount: { cached, path }, code, reason }) =>
        isRunning(cached) && reaches(path) ? problem(code, { pod: nameOf(cached), path, reason }) : [],
      ),
      ...withoutVolume.map((cached) =>
        problem("volume-unsupported", {
          pod: nameOf(cached),
          path: entry.path,
          reason: "no container can write to an emptyDir or a persistent volume there",
        }),
      ),
      ...missed.map((cached) => problem("volume-missed", { pod: nameOf(cached), path: entry.path })),
    ];
  }
}

// Finds the pods that mount a persistent volume, but that the API server has not reported. Only the kubelet's directory shows them.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { invariant } from "../../../../base/invariant.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { splitLogId } from "../../../files/pod-path.ts";
import type { InputDeps } from "../../input.ts";
import type { PodCache } from "../metadata/pod-cache.ts";
import { findVolume } from "./kubelet-folder.ts";

/** How long a result is reused. A container needs longer to start once its volumes are mounted. */
const REUSED_MS = 100;

export class UnknownPods {
  readonly #cache: PodCache;
  readonly #deps: InputDeps;
  /** The unknown pods that mount a volume, by UID. `sinceMs` is monotonic. */
  readonly #pods = new Map<string, { readonly sinceMs: number; readonly volumes: Set<string> }>();
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(cache: PodCache, deps: InputDeps) {
    this.#cache = cache;
    this.#deps = deps;
  }

  /** Whether an unknown pod may have written to this persistent volume. */
  mayWriteTo(volume: string): boolean {
    this.#refresh();
    return this.#pods.values().some(({ volumes }) => volumes.has(volume));
  }

  /** The pods that are unknown although the API server has had the chance to report them. */
  get problems(): readonly Problem[] {
    const { podWatch, nodeName: node } = this.#cache;
    if (this.#pods.size === 0 || podWatch.failure !== undefined) return [];
    this.#refresh();
    return [...this.#pods]
      .filter(([, { sinceMs }]) => podWatch.hasReachedServerSince(sinceMs))
      .map(([uid]) => problem("pod-not-found", { pod: `with the UID ${uid}`, node }));
  }

  #refresh(): void {
    const { clock, config, scans } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#checkedAtMs < REUSED_MS) return;
    this.#checkedAtMs = nowMs;
    const { kubeletDir } = config.kubernetes;
    invariant(kubeletDir !== undefined, "an entry for volumes is rejected without kubeletDir");
    const { podWatch } = this.#cache;
    const known = new Set(this.#cache.all.map(({ pod }) => splitLogId(pod.logId).uid));
    const claimed = [...new Set(this.#cache.all.flatMap(({ claims = {} }) => Object.values(claims)))];
    const onDisk = unlessSystemError(() => readdirSync(join(kubeletDir, "pods"))) ?? [];
    const host = { kubeletDir, mounts: scans.mounts };
    for (const uid of known) this.#pods.delete(uid);
    for (const uid of new Set([...onDisk, ...this.#pods.keys()]).difference(known)) {
      const mounted = claimed.filter(
        (volume) => "root" in findVolume({ uid, kind: "claim", volume, subPath: "" }, host),
      );
      if (mounted.length > 0) {
        const pod = this.#pods.getOrInsertComputed(uid, () => ({
          sinceMs: nowMs,
          volumes: new Set<string>(),
        }));
        for (const volume of mounted) pod.volumes.add(volume);
        podWatch.expectEventSince(pod.sinceMs);
      } else if (podWatch.failure === undefined) {
        // During an outage, a pod that is gone is kept, because the watch may report it when it resumes.
        this.#pods.delete(uid);
      }
    }
  }
}

import type { Clock } from "../../../../base/async/clock.ts";
import { memoize, setNewest } from "../../../../base/memoize.ts";
import { entrySchema, type FileEntry } from "../../../../conf/collect/entry.ts";
import { compileSelector } from "../../../../conf/collect/label-selector.ts";
import {
  hasAnnotation,
  type RelatedKind,
  relatedKinds,
  relatedLabels,
} from "../../../../conf/collect/metadata-fields.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { type PodPath, parsePodPath } from "../../../files/pod-path.ts";
import { withoutMetadataFilters } from "../../../pipeline/rules/container-metadata.ts";
import { type Checkpoint, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { FileMetadata, MetadataSource } from "../task/file-settings.ts";
import { decidingMetadata, isFromApiServer, type MetadataPart } from "./deciding-metadata.ts";
import { instanceOf, type Pod } from "./pod.ts";
import type { CachedPod, PodCache } from "./pod-cache.ts";
import { hintOf, ignoredHint } from "./pod-hints.ts";

/** Pods without current metadata. The table is cleared when it is full. */
const UNKNOWN_PODS_MAX = 10_000;
const PARSED_PATHS_MAX = 4_096;
const LISTED_PODS_MAX = 3;
const IGNORED_HINTS_MAX = 1_000;
const WARNING_SHOWN_MS = 600_000;

type Options = NonNullable<FileEntry["kubernetes"]>;

/** Applies one entry's `kubernetes` options to the cached pods. Without a cache, it knows only what a path tells. */
export class PodSource implements MetadataSource {
  readonly #entry: FileEntry;
  readonly #options: Options;
  readonly #cache: PodCache | undefined;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #isSelected: (labels: Pod["labels"]) => boolean;
  readonly #release: (() => Promise<void>) | undefined;
  readonly #unfiltered: FileEntry;
  readonly #decides: Readonly<Record<MetadataPart, boolean>>;
  readonly #kinds: readonly RelatedKind[];
  /** Maps each variant of the rules to a copy without the filters on a namespace's or node's labels. */
  readonly #withoutFilters = {
    namespace: new Map<FileEntry, FileEntry>(),
    node: new Map<FileEntry, FileEntry>(),
  };
  /** By the names of the presets and parsers. */
  readonly #hinted = new Map<string, FileEntry>();
  /** Every poll looks up each file that is being shipped. */
  readonly #parsePath = memoize(parsePodPath, PARSED_PATHS_MAX);
  /** By `PodPath.instance`. */
  readonly #known = new WeakMap<CachedPod, Map<string, FileMetadata | "excluded">>();
  /** When each pod without current metadata was first looked up, by `logId`. */
  readonly #askedAtMs = new Map<string, number>();
  /** The latest pods that lack metadata, or have an invalid hint. By `logId`. */
  readonly #warnings = new Map<string, { readonly problem: Problem; readonly atMs: number }>();
  /** The shipped pods that have had an ignored annotation, by `logId`. */
  readonly #ignoredHints = new Map<string, { readonly where: PodPath; readonly atMs: number }>();

  constructor(
    entry: FileEntry,
    options: Options,
    deps: { readonly cache: PodCache | undefined; readonly clock: Pick<Clock, "monotonicMs"> },
  ) {
    this.#entry = entry;
    this.#options = options;
    this.#cache = deps.cache;
    this.#clock = deps.clock;
    this.#isSelected = compileSelector(options.selector ?? "") ?? (() => true);
    this.#unfiltered = withoutMetadataFilters(entry, isFromApiServer);
    this.#decides = decidingMetadata(entry);
    this.#kinds = relatedKinds(entry);
    this.#release = deps.cache?.use(this.#kinds);
  }

  get decidesRules(): boolean {
    return this.#decides.pod;
  }

  get problems(): readonly Problem[] {
    const { reason } = this.#cache?.podWatch.failure ?? {};
    if (reason !== undefined) return [problem("kubernetes-unavailable", { reason })];
    const sinceMs = this.#clock.monotonicMs() - WARNING_SHOWN_MS;
    return [
      ...this.#kinds.flatMap((kind) => {
        const failure = this.#cache?.relatedWatches[kind].failure;
        return failure ? problem("kubernetes-metadata-incomplete", { kind, reason: failure.reason }) : [];
      }),
      ...[...this.#warnings].flatMap(([logId, { problem, atMs }]) => {
        const isConfirmed = problem.code !== "pod-not-found" || this.#isUnlisted(logId);
        return atMs > sinceMs && isConfirmed ? problem : [];
      }),
      ...this.#ignoredHintProblems(sinceMs),
    ];
  }

  lookUp(path: string, mayWait: boolean): FileMetadata | "waiting" | "excluded" {
    return this.lookUpPod(this.#parsePath(path), mayWait);
  }

  lookUpPod(where: PodPath | undefined, mayWait: boolean): FileMetadata | "waiting" | "excluded" {
    if (where === undefined) return { rules: this.#unfiltered, isUnfiltered: this.#decides.pod };
    const { namespace, pod: name, container, logId, instance } = where;
    if (this.#options.namespaces?.includes(namespace) === false) return "excluded";
    const cache = this.#cache;
    const cached = cache?.get(logId);
    if (cache?.isCurrent(logId) === false && this.#isWithinTimeout(logId) && mayWait) return "waiting";
    if (cached === undefined) {
      const action = this.#actionForUnknown(logId);
      if (cache !== undefined) {
        cache.podWatch.expectEventSince(this.#askedAtMs.get(logId) ?? 0);
        if (action === "wait")
          this.#warn(logId, problem("pod-not-found", { pod: `${namespace}/${name}`, node: cache.nodeName }));
      }
      const metadata = { kubernetes: { namespace, pod: name, container } };
      return {
        rules: this.#unfiltered,
        metadata,
        isUnfiltered: this.#decides.pod,
        // An entry for volumes can neither ship nor discard one pod.
        ...(this.#options.volumes !== true && { unknownPod: { logId, action } }),
      };
    }
    if (cache?.isCurrent(logId) && this.#askedAtMs.delete(logId)) this.#warnings.delete(logId);
    const byInstance = this.#known.getOrInsertComputed(cached, () => new Map());
    // The container may have exited before a scan found its log.
    if (!byInstance.has(instance) && this.#options.volumes !== true) cache?.noteFinalLogs(cached.pod);
    const found = byInstance.getOrInsertComputed(instance, () => this.#describe(cached, where));
    if (found === "excluded") return found;
    const lacksStatus = this.#options.status && instanceOf(cached.pod, where) === "pending";
    // All are evaluated, so that their timeouts run concurrently.
    const waits = [
      lacksStatus && this.#isWithinTimeout(`${logId}/${instance}`),
      ...this.#kinds.map((kind) => this.#awaits(kind, cached, where)),
    ];
    return mayWait && waits.includes(true) ? "waiting" : found;
  }

  selectionOf(path: string, { mayWait = true } = {}): "selected" | "excluded" | "waiting" {
    const where = this.#parsePath(path);
    if (where === undefined) return "selected";
    if (this.#options.namespaces?.includes(where.namespace) === false) return "excluded";
    if (this.#cache === undefined || !this.#decides.pod) return "selected";
    if (mayWait && !this.#cache.podWatch.hasListed && this.#isWithinTimeout(where.logId)) return "waiting";
    const cached = this.#cache.get(where.logId);
    return cached !== undefined && this.#describe(cached, where) === "excluded" ? "excluded" : "selected";
  }

  finalSizeOf(checkpoint: Checkpoint): number | undefined {
    const where = this.#parsePath(checkpoint.path);
    const log = where && this.#cache?.get(where.logId)?.finalLogs?.[where.instance];
    return log?.file === stableKeyOf(checkpoint) ? log.size : undefined;
  }

  async close(): Promise<void> {
    await this.#release?.();
  }

  /** One problem for all pods. A deleted pod counts only if it was noticed after `sinceMs`. */
  #ignoredHintProblems(sinceMs: number): readonly Problem[] {
    const ignored = [...this.#ignoredHints.values()].flatMap(({ where, atMs }) => {
      const cached = this.#cache?.get(where.logId);
      if (cached === undefined || (cached.deletedAtMs !== undefined && atMs <= sinceMs)) return [];
      const hint = ignoredHint(cached.pod, where.container, this.#entry);
      return hint === undefined ? [] : { ...hint, pod: `${where.namespace}/${where.pod}` };
    });
    return ignored
      .slice(0, 1)
      .map((first) => problem("pod-hint-ignored", { ...first, pods: ignored.length }));
  }

  #actionForUnknown(logId: string): "wait" | "ship" | "discard" {
    if (this.#options.shipUnknown?.includes(logId)) return "ship";
    return this.#options.discardUnknown?.includes(logId) ? "discard" : "wait";
  }

  /** Whether a pod is unknown although the API server has had the chance to report it. */
  #isUnlisted(logId: string): boolean {
    if (this.#cache === undefined || this.#cache.get(logId) !== undefined) return false;
    return this.#cache.podWatch.hasReachedServerSince(this.#askedAtMs.get(logId) ?? 0);
  }

  /** A new namespace's event can arrive after that of its first pod. A watch that fails gets no time. */
  #awaits(kind: RelatedKind, cached: CachedPod, { namespace }: PodPath): boolean {
    const watch = this.#cache?.relatedWatches[kind];
    if (watch === undefined || watch.failure !== undefined) return false;
    const name = kind === "namespace" ? namespace : this.#cache?.nodeName;
    const key = `${kind}:${name}`;
    if (watch.hasListed && cached[kind] !== undefined) {
      if (this.#askedAtMs.delete(key)) this.#warnings.delete(key);
      return false;
    }
    if (this.#isWithinTimeout(key)) return true;
    this.#warn(
      key,
      problem("kubernetes-metadata-incomplete", { kind, reason: `the API server has not listed ${name}` }),
    );
    return false;
  }

  #isWithinTimeout(logId: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#askedAtMs.size >= UNKNOWN_PODS_MAX && !this.#askedAtMs.has(logId)) this.#askedAtMs.clear();
    const askedAtMs = this.#askedAtMs.getOrInsertComputed(logId, () => nowMs);
    // During a long outage, new pods get no time at all.
    const sinceMs = Math.min(askedAtMs, this.#cache?.podWatch.failure?.sinceMs ?? nowMs);
    return nowMs - sinceMs < this.#options.timeoutMs;
  }

  #describe(cached: CachedPod, where: PodPath): FileMetadata | "excluded" {
    const { pod } = cached;
    const { namespace, pod: name, container } = where;
    const { uid, labels, owner, images } = pod;
    const hint = (option: string) => (this.#options.hints ? hintOf(pod, option, container) : undefined);
    if (!this.#isSelected(labels) || hint("exclude")?.toLowerCase() === "true") return "excluded";
    if (ignoredHint(pod, container, this.#entry) !== undefined)
      setNewest(
        this.#ignoredHints,
        where.logId,
        { where, atMs: this.#clock.monotonicMs() },
        IGNORED_HINTS_MAX,
      );
    const image = Object.hasOwn(images, container) ? images[container] : undefined;
    const ids = instanceOf(pod, where);
    const hinted = this.#withPresets({ multiline: hint("multiline"), parse: hint("parser") }, where);
    const filtered = this.#withChosenParser(hinted, pod, where);
    const missingKinds = this.#kinds.filter((kind) => cached[kind] === undefined);
    const rules = missingKinds.reduce((all, kind) => this.#withoutFiltersOn(kind, all), filtered);
    const missing: MetadataPart[] = [...missingKinds];
    // An ephemeral container can be newer than the cached pod.
    if (image === undefined) missing.push("image");
    if (this.#options.status && ids === "pending") missing.push("status");
    const { namespaceMetadata, nodeMetadata } = this.#options;
    return {
      rules,
      isUnfiltered: missing.some((part) => this.#decides[part]),
      metadata: {
        kubernetes: {
          namespace,
          pod: name,
          container,
          uid,
          node: this.#cache?.nodeName,
          image,
          owner,
          labels,
          annotations: chosenAnnotations(pod, this.#options),
          ...(this.#options.status && { ip: pod.ip, ips: pod.ips, ...(ids !== "pending" && ids) }),
          ...(namespaceMetadata &&
            cached.namespace && {
              namespaceUid: cached.namespace.uid,
              namespaceLabels: cached.namespace.labels,
              namespaceAnnotations: chosenAnnotations(cached.namespace, namespaceMetadata),
            }),
          ...(nodeMetadata &&
            cached.node && {
              nodeUid: cached.node.uid,
              nodeHostname: cached.node.hostname,
              nodeLabels: cached.node.labels,
              nodeAnnotations: chosenAnnotations(cached.node, nodeMetadata),
            }),
        },
      },
    };
  }

  #withoutFiltersOn(kind: RelatedKind, rules: FileEntry): FileEntry {
    return this.#withoutFilters[kind].getOrInsertComputed(rules, () =>
      withoutMetadataFilters(rules, (name) => name.startsWith(relatedLabels(kind))),
    );
  }

  #withChosenParser(rules: FileEntry, { annotations }: Pod, where: PodPath): FileEntry {
    const { parsers } = this.#options;
    if (parsers === undefined || !Object.hasOwn(annotations, parsers.annotation)) return rules;
    const name = annotations[parsers.annotation] ?? "";
    if (!Object.hasOwn(parsers.byName, name)) {
      this.#warn(
        where.logId,
        problem("invalid-pod-hint", { pod: `${where.namespace}/${where.pod}`, preset: name }),
      );
      return rules;
    }
    const { target, keepLine, omitUnparsed } = this.#entry.parse ?? {};
    return this.#hinted.getOrInsertComputed(JSON.stringify({ name, multiline: rules.multiline }), () => ({
      ...rules,
      parse: { omitUnparsed, ...parsers.byName[name], target, keepLine },
    }));
  }

  /** Pods with the same presets share their rules, and so their pipeline. */
  #withPresets(
    presets: Readonly<Record<"multiline" | "parse", string | undefined>>,
    where: PodPath,
  ): FileEntry {
    const { parse, jsonField } = this.#entry;
    const placement = { target: parse?.target, keepLine: parse?.keepLine, omitUnparsed: parse?.omitUnparsed };
    const fields = Object.entries(presets).flatMap(([field, preset]) => {
      if (preset === undefined || (field === "parse" && jsonField !== undefined)) return [];
      const { data } = entrySchema.safeParse({
        path: "/",
        topic: "t",
        [field]: { preset, ...(field === "parse" && placement) },
      });
      if (data === undefined)
        this.#warn(
          where.logId,
          problem("invalid-pod-hint", { pod: `${where.namespace}/${where.pod}`, preset }),
        );
      return data === undefined ? [] : [[field, field === "parse" ? data.parse : data.multiline] as const];
    });
    if (fields.length === 0) return this.#entry;
    return this.#hinted.getOrInsertComputed(JSON.stringify(fields), () => ({
      ...this.#entry,
      ...Object.fromEntries(fields),
    }));
  }

  #warn(logId: string, found: Problem): void {
    setNewest(this.#warnings, logId, { problem: found, atMs: this.#clock.monotonicMs() }, LISTED_PODS_MAX);
  }
}

function chosenAnnotations(
  { annotations }: Pick<Pod, "annotations">,
  options: Pick<Options, "annotations">,
): Pod["annotations"] | undefined {
  const chosen = Object.entries(annotations).filter(([key]) => hasAnnotation(options, key));
  return chosen.length === 0 ? undefined : Object.fromEntries(chosen);
}

import { backoffMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { VersionedFile } from "../../../base/fs/versioned-file.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { splitQualifiedTopic } from "../../../conf/collect/sink-names.ts";
import { OUTDATED_ROLE } from "../../../conf/diagnostics/problems.ts";
import { acknowledgedKey, type HostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import { allGaps, covers } from "../../../conf/fleet/verdict.ts";
import {
  type EntryWatermark,
  type Gap,
  readAcknowledged,
  readStoredWatermarks,
  type StoredWatermarks,
} from "../../../conf/fleet/watermark.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { Ledger } from "../../state/losses/ledger.ts";
import type { ConfigState } from "../status/config-state.ts";
import { limitedEntries } from "./summary.ts";
import { type SavedWatermarks, watermarkFile } from "./watermark-file.ts";
import { BEHIND_MS, Watermarks, type WatermarksDeps } from "./watermarks.ts";

const MEASURE_MS = 10_000;
/** New entries have no watermark until they are measured, so that is done more often after a config change. */
const SETTLING = { everyMs: 1_000, forMs: 3_000 } as const;
/** How often the file is refreshed, and the key of a host that ships lines. An idle host leaves its key alone until it is asked. */
const REFRESH_MS = 600_000;
/** While lines keep getting lost, the file is written this often, and the key this often. */
const GAP_PAUSE_MS = { file: 1_000, key: 60_000 } as const;
const RETRY = { baseMs: 100, maxMs: MEASURE_MS } as const;
const DENIED_RETRY_MS = 60_000;
const WRITE_TIMEOUT_MS = { running: 10_000, stopping: 2_000 } as const;
/** The key of a finished job expires, unless it has a gap or the job has other keys, which would make it an unknown host. */
const FINISHED_TTL_SECONDS = 86_400;
const INSTANCES_MAX = 32;

export interface WatermarkWriterDeps
  extends Pick<WatermarksDeps, "sinks" | "ledger" | "owedSince" | "barrierEveryMs" | "clock"> {
  readonly config: () => ConfigState;
  readonly instance: string;
  readonly linesAcked: () => number;
  /** Whether this agent holds its status key, and no other agent claims it. */
  readonly isAlone: () => boolean;
  readonly store: Pick<StoreClient, "txn" | "leaseGrant">;
  readonly dataDir: string;
  readonly disk: Disk;
  readonly random: Random;
  readonly log: Logger;
}

/** Keeps the watermarks moving, and saves them: in a file for the next run, and in a key for `logctl` while the agent is offline. */
export class WatermarkWriter {
  readonly watermarks: Watermarks;
  readonly ledger: Ledger;
  /** See `RunOutcome`. It is saved for the retry. */
  failedSinceMs: number | undefined;
  /** The lease of the key, if `close()` has given it one. */
  expiry = 0n;
  readonly #deps: WatermarkWriterDeps;
  readonly #file: VersionedFile<SavedWatermarks>;
  readonly #loop: Wakeable;
  #instances: string[];
  /** The newest of `#instances` in the file. */
  #savedInstance: string | undefined;
  /** The number of changes to the ledger, and how many of them the file has. */
  #changes = 0;
  #savedChanges = 0;
  #fileWritten: Promise<unknown> = Promise.resolve();
  #settling: { readonly digest: string | undefined; readonly untilMs: number } | undefined;
  /** Undefined until the agent has read its keys. */
  #host: { readonly key: string; readonly hasSettings: boolean; readonly revision: number } | undefined;
  /** Monotonic, like the other times below. */
  #fileDueMs: number;
  #keyDueMs = Number.POSITIVE_INFINITY;
  #gapDueMs = { file: 0, key: 0 };
  #isDenied = false;
  /** The key says that it may have gaps that the file lacks. */
  #isKeyAhead = false;
  #stop: StoredWatermarks["stop"] = "none";
  #written:
    | {
        readonly value: string;
        readonly digest: string | undefined;
        readonly liveTopics: string | undefined;
        readonly unsaved: ReadonlySet<string>;
        readonly linesAcked: number;
        readonly wasBehind: boolean;
        readonly atMs: number;
      }
    | undefined;

  private constructor(
    deps: WatermarkWriterDeps,
    file: VersionedFile<SavedWatermarks>,
    saved: SavedWatermarks | undefined,
  ) {
    this.#deps = deps;
    this.#file = file;
    this.#loop = new Wakeable(deps.clock);
    this.#instances = saved?.instances ?? [];
    this.#fileDueMs = deps.clock.monotonicMs() + REFRESH_MS;
    this.ledger = deps.ledger;
    this.failedSinceMs = saved?.failedSinceMs;
    this.#savedInstance = saved?.instances[0];
    deps.ledger.restore(saved?.ledger ?? saved?.gaps ?? []);
    deps.ledger.onChange = () => this.#ledgerChanged();
    this.watermarks = new Watermarks(deps, saved);
    // A fate is durable before any checkpoint that passes its lines.
    for (const { checkpoints } of deps.sinks) {
      checkpoints.onSnapshot.push(async () => {
        const failure = this.#savedChanges === this.#changes ? undefined : await this.#writeFile();
        if (failure !== undefined) throw failure;
      });
      checkpoints.onWritten = () => this.#writeKeyBy(this.#factsDueMs);
    }
    if (saved !== undefined) deps.ledger.restore(gapsOfRemovedSinks(saved, deps));
  }

  /** Without its file the agent claims nothing about the past, and takes the gaps from the key. */
  static async open(deps: WatermarkWriterDeps): Promise<WatermarkWriter> {
    const file = watermarkFile(deps.disk, deps.dataDir);
    const saved = await file.read().catch((error: unknown) => {
      deps.log.warn({ path: file.path, reason: errorMessage(error) }, "cannot read the saved watermarks");
      return undefined;
    });
    return new WatermarkWriter(deps, file, saved);
  }

  /** Takes the host's current keys. A key that was deleted, dismissed or written by another process is written again. */
  observe(host: HostKeys, keys: ReadonlyMap<string, KeyValue>): void {
    this.#noteConfig();
    const acknowledged = readAcknowledged(keys.get(acknowledgedKey(host))?.value);
    this.#observeKey(host, keys, acknowledged);
    this.ledger.applyAcknowledged(acknowledged);
  }

  #observeKey(host: HostKeys, keys: ReadonlyMap<string, KeyValue>, acknowledged: readonly Gap[]): void {
    const key = watermarkKey(host);
    const kv = keys.get(key);
    const revision = kv?.modRevision ?? 0;
    const isKnown = this.#host?.key === key && this.#host.revision === revision;
    this.#host = { key, revision, hasSettings: keys.has(host.list) || keys.has(host.groups) };
    if (isKnown) return;
    const stored = kv && readStoredWatermarks(kv.value);
    if (stored?.instance === this.#deps.instance && stored.state === "active") return;
    if (stored !== undefined) this.#inherit(stored, acknowledged);
    this.#written = undefined;
    this.#writeKeyBy(0);
  }

  /** A query was answered. If the agent is killed now, its watermark should not go back. */
  reported(spreadMs: number): void {
    const { clock, random } = this.#deps;
    this.#writeKeyBy(clock.monotonicMs() + spreadMs * random.next());
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, random, isAlone } = this.#deps;
    for (let failures = 0; !signal.aborted;) {
      this.watermarks.measure();
      // A config change reaches many hosts at once.
      if (this.#isKeyOutdated)
        this.#keyDueMs = Math.min(this.#keyDueMs, clock.monotonicMs() + MEASURE_MS * random.next());
      this.#keyDueMs = Math.min(this.#keyDueMs, this.#factsDueMs);
      if (clock.monotonicMs() >= this.#fileDueMs) await this.#writeFile();
      const isDue = clock.monotonicMs() >= this.#keyDueMs;
      const hasFailed =
        isDue && !(isAlone() && (await this.#writeKey("active", WRITE_TIMEOUT_MS.running, signal)));
      failures = hasFailed ? failures + 1 : 0;
      const keyMs =
        hasFailed && this.#keyDueMs <= clock.monotonicMs()
          ? backoffMs(failures - 1, RETRY, random)
          : this.#keyDueMs - clock.monotonicMs();
      const pauseMs = Math.min(
        untilGridMs(clock, this.#isSettling ? SETTLING.everyMs : MEASURE_MS),
        this.#fileDueMs - clock.monotonicMs(),
        keyMs,
      );
      await this.#loop.pause(Math.max(0, Math.ceil(pauseMs)), signal);
    }
  }

  /** Call this after `run()` has ended and the tasks have stopped, while the agent still holds its status key. */
  async close({
    isFinished,
    isDrained = isFinished,
    signal,
  }: {
    readonly isFinished: boolean;
    readonly isDrained?: boolean;
    readonly signal: AbortSignal;
  }): Promise<void> {
    if (isFinished) this.watermarks.finish();
    await this.#writeFile();
    if (this.#host === undefined) return;
    this.#stop = isDrained ? "drained" : "pending";
    const state = isFinished ? "finished" : "active";
    const isWritten =
      this.#deps.isAlone() && (await this.#writeKey(state, WRITE_TIMEOUT_MS.stopping, signal));
    if (isFinished && !isWritten)
      this.#deps.log.warn(
        "cannot tell the store that this host has finished; logctl watermark waits for it until it is dismissed",
      );
  }

  #noteConfig(): void {
    const { config, clock } = this.#deps;
    const digest = config().applied?.digest;
    if (digest === this.#settling?.digest) return;
    this.#settling = { digest, untilMs: clock.monotonicMs() + SETTLING.forMs };
    this.#loop.wake();
  }

  get #isSettling(): boolean {
    return this.#deps.clock.monotonicMs() < (this.#settling?.untilMs ?? 0);
  }

  get #isBehind(): boolean {
    const sinceMs = this.#deps.clock.wallMs() - BEHIND_MS;
    return this.watermarks.topics.some(({ throughMs }) => throughMs < sinceMs);
  }

  /** A machine or an agent can end at any time, and the key's live topics and unsaved entries then decide what has a possible loss. */
  get #factsDueMs(): number {
    if (this.#written === undefined) return Number.POSITIVE_INFINITY;
    const unsaved = keysOf(this.watermarks.unsavedEntries);
    if (this.#written.liveTopics !== this.watermarks.liveTopics?.join()) return 0;
    if (!unsaved.isSubsetOf(this.#written.unsaved)) return 0;
    // A nearly full disk may fail every other write.
    return unsaved.size < this.#written.unsaved.size ? this.#gapDueMs.key : Number.POSITIVE_INFINITY;
  }

  get #isKeyOutdated(): boolean {
    const { config, linesAcked, clock } = this.#deps;
    if (this.#written === undefined || this.#isSettling) return false;
    if (this.#written.wasBehind && !this.#isBehind) return true;
    if (this.#written.digest !== config().applied?.digest) return true;
    return (
      clock.monotonicMs() - this.#written.atMs >= REFRESH_MS && linesAcked() !== this.#written.linesAcked
    );
  }

  /**
   * Takes the gaps that the file lacks, because it could not be written or is another data directory's. In the latter case, nothing
   * shows what became of the lines after the key's watermarks.
   */
  #inherit(stored: StoredWatermarks, acknowledged: readonly Gap[]): void {
    this.watermarks.oweAgain(stored.unsavedEntries ?? []);
    const isNewerThanFile =
      stored.savedInstance !== undefined && stored.savedInstance === this.#savedInstance;
    if (this.#instances.includes(stored.instance) && !isNewerThanFile) return;
    const own = allGaps(this.watermarks.summary, []);
    const isOwn = (gap: Gap) => own.some((one) => covers(one, gap));
    const inherited = allGaps(stored, acknowledged).filter((gap) => !isOwn(gap));
    // Without its checkpoint, nothing shows whether an entry ships a deselected backlog after all.
    this.ledger.restore(
      inherited.map((gap) =>
        gap.fate === "deselected" && gap.acknowledged === undefined ? { ...gap, fate: "possibly-lost" } : gap,
      ),
    );
    if (stored.state !== "active" || isNewerThanFile) return;
    const toMs = this.#deps.clock.wallMs();
    const reason = "possible loss: the host or its data directory was replaced without a final stop";
    const gap = { fate: "possibly-lost", toMs, firstNoticedMs: toMs, reason } as const;
    this.ledger.restore(stored.topics.map(({ topic, throughMs }) => ({ ...gap, topic, fromMs: throughMs })));
  }

  #ledgerChanged(): void {
    this.#changes += 1;
    const { file, key } = this.#gapDueMs;
    if (file < this.#fileDueMs) this.#loop.wake();
    this.#fileDueMs = Math.min(this.#fileDueMs, file);
    this.#writeKeyBy(key);
  }

  #writeKeyBy(dueMs: number): void {
    if (this.#host === undefined || dueMs >= this.#keyDueMs) return;
    this.#keyDueMs = dueMs;
    this.#loop.wake();
  }

  /** Writes run one at a time. Resolves to the error, if there is one. */
  #writeFile(): Promise<unknown> {
    this.#fileWritten = this.#fileWritten.then(() => this.#writeFileNow());
    return this.#fileWritten;
  }

  async #writeFileNow(): Promise<unknown> {
    const { clock, log } = this.#deps;
    const changes = this.#changes;
    const instances = this.#instances;
    this.#fileDueMs = clock.monotonicMs() + REFRESH_MS;
    this.#gapDueMs.file = clock.monotonicMs() + GAP_PAUSE_MS.file;
    try {
      await this.#file.write({
        ...this.watermarks.saved,
        savedAtMs: clock.wallMs(),
        failedSinceMs: this.failedSinceMs,
        instances,
      });
      this.#savedChanges = changes;
      this.#savedInstance = instances[0];
      if (this.#isKeyAhead) {
        // Otherwise the next run would restore gaps that have been closed since.
        this.#written = undefined;
        this.#writeKeyBy(0);
      }
      return undefined;
    } catch (error) {
      // The checkpoints report a failing data disk.
      log.debug({ reason: errorMessage(error) }, "watermarks not saved, trying again");
      this.#fileDueMs = clock.monotonicMs() + MEASURE_MS;
      return error;
    }
  }

  /** Returns false if that failed. */
  async #writeKey(state: StoredWatermarks["state"], timeoutMs: number, stop: AbortSignal): Promise<boolean> {
    const { store, config, instance, linesAcked, clock, log } = this.#deps;
    invariant(this.#host !== undefined, "the key is due only after the host's keys were read");
    const { key, hasSettings } = this.#host;
    const { groups = [], applied } = config();
    const { summary, liveTopics, unsavedEntries } = this.watermarks;
    const isOwing = unsavedEntries.length > 0 && this.#stop !== "drained";
    const digest = applied?.digest;
    const stored: StoredWatermarks = {
      state,
      instance,
      groups: [...groups],
      digest,
      entryDigests: applied?.entryDigests ?? [],
      stop: this.#stop,
      liveTopics,
      ...(isOwing && { unsavedEntries: limitedEntries(unsavedEntries) }),
      ...summary,
    };
    this.#keyDueMs = Number.POSITIVE_INFINITY;
    const written = {
      value: JSON.stringify(stored),
      digest,
      liveTopics: liveTopics?.join(),
      unsaved: keysOf(unsavedEntries),
      wasBehind: this.#isBehind,
      linesAcked: linesAcked(),
      atMs: clock.monotonicMs(),
    };
    const isUnchanged = written.value === this.#written?.value;
    this.#written = written;
    if (isUnchanged) return true;
    this.#instances = [...new Set([instance, ...this.#instances])].slice(0, INSTANCES_MAX);
    // With older checkpoints, the next run would report a loss for a deleted file that the key shows as shipped.
    await Promise.all(this.#deps.sinks.map(({ checkpoints }) => checkpoints.persisted()));
    // This write replaces the key, so the file's write must not ask for another.
    this.#isKeyAhead = false;
    // The next run must recognize the key as its own, and must not start from an earlier watermark.
    this.#isKeyAhead = (await this.#writeFile()) !== undefined;
    const savedInstance = this.#isKeyAhead ? this.#savedInstance : undefined;
    const value = JSON.stringify({ ...stored, savedInstance } satisfies StoredWatermarks);
    const timeout = new AbortController();
    void sleepUnlessAborted(clock, timeoutMs, timeout).then(() => timeout.abort("timed out"));
    const options = { signal: AbortSignal.any([stop, timeout.signal]) };
    try {
      const expires = state === "finished" && !hasSettings && summary.gaps.length === 0;
      if (expires) this.expiry = (await store.leaseGrant(FINISHED_TTL_SECONDS, options)).id;
      await store.txn({ success: [{ kind: "put", key, value, lease: this.expiry }] }, options);
      this.#gapDueMs.key = clock.monotonicMs() + GAP_PAUSE_MS.key;
      this.#isDenied = false;
      return true;
    } catch (error) {
      // The status reports a store that fails otherwise.
      log.debug({ key, reason: errorMessage(error) }, "watermarks not written, trying again");
      if (isDenied(error) && !this.#isDenied)
        log.warn({ key, reason: OUTDATED_ROLE }, "watermarks not written");
      this.#isDenied ||= isDenied(error);
      this.#written = undefined;
      this.#keyDueMs = isDenied(error) ? clock.monotonicMs() + DENIED_RETRY_MS : 0;
      return false;
    } finally {
      timeout.abort("ended");
    }
  }
}

/** The agent doesn't open the checkpoints of a sink that its config has lost. It knows only which of its topics were behind. */
function gapsOfRemovedSinks({ topics, savedAtMs }: SavedWatermarks, { sinks }: WatermarkWriterDeps): Gap[] {
  const latestMs = Math.max(savedAtMs - BEHIND_MS, ...topics.map(({ throughMs }) => throughMs));
  const reason = "possible loss: its sink was removed with a backlog";
  return topics
    .filter(
      ({ topic, throughMs }) =>
        throughMs < latestMs && !sinks.some(({ name }) => name === splitQualifiedTopic(topic).sink),
    )
    .map(({ topic, throughMs }) => ({
      topic,
      fromMs: throughMs,
      toMs: savedAtMs,
      fate: "possibly-lost",
      reason,
    }));
}

function keysOf(entries: readonly EntryWatermark[]): ReadonlySet<string> {
  return new Set(entries.map(({ entry, topic }) => `${topic} ${entry}`));
}

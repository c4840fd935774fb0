// Detects a data directory that went back in time, much as Active Directory detects a USN rollback. The directory has an epoch,
// which advances while the agent ships, and the store keeps a copy.
//
// 1. An epoch is durable on disk before it is published. So a store that is ahead proves a restore, and no crash can put it ahead.
// 2. An epoch advances only after a comparison with the store. So a restored directory can't catch up unnoticed.
// 3. Only epochs of one timeline are compared. An emptied directory and a duplicate agent have timelines of their own.
import { z } from "zod";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import { InvariantError } from "../../../base/invariant.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { OUTDATED_ROLE } from "../../../conf/diagnostics/problems.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { ControlDeps } from "../control-deps.ts";
import type { Timeline } from "./stored-identity.ts";

/** Minimum interval between epochs. For 10,000 busy agents that is 167 small puts/s. */
const EPOCH_MS = 60_000;
/** The store keeps the epochs of this many timelines for each agent ID. */
const TIMELINES_MAX = 8;
/** Attempts per epoch. A duplicate agent, or a write that timed out, may change the key between the read and the write. */
const ROUNDS_MAX = 3;

/** The most recently used timeline is first. */
const publishedSchema = z.object({ timelines: z.array(z.object({ id: z.string(), epoch: z.int() })) });

interface Published extends Readonly<z.output<typeof publishedSchema>> {
  readonly modRevision: number;
}

interface RestoreDetectorDeps extends Pick<ControlDeps, "store" | "clock" | "log"> {
  readonly key: string;
  readonly timeline: Timeline;
  /** Resolves to whether the timeline is durable. */
  readonly save: (timeline: Timeline) => Promise<boolean>;
  readonly onRestored: () => void;
}

export class RestoreDetector {
  readonly #deps: RestoreDetectorDeps;
  #state: "unchecked" | "checked" | "restored" = "unchecked";
  #epoch: number;
  /** The progress that the published epoch covers. Undefined if an earlier run may have shipped after its last epoch. */
  #covered: number | undefined;
  #dueAtMs = 0;
  #advancing: Promise<void> | undefined;
  #isFailing = false;
  #lease = 0n;

  constructor(deps: RestoreDetectorDeps) {
    this.#deps = deps;
    this.#epoch = deps.timeline.epoch;
    this.#covered = this.#epoch === 0 ? 0 : undefined;
  }

  get isRestored(): boolean {
    return this.#state === "restored";
  }

  /** Call this after a new connection or lease. They are all that a process notices when it resumes from a memory snapshot. */
  invalidate(): void {
    if (this.#state === "checked") this.#state = "unchecked";
  }

  /** Compares the epochs, once after each `invalidate()`. Client errors propagate, except a missing permission. */
  async check(signal: AbortSignal): Promise<void> {
    if (this.#state !== "unchecked") return;
    try {
      await this.#readAndCompare(signal);
    } catch (error) {
      if (!isDenied(error)) throw error;
      this.#warn(error);
    }
    if (!this.isRestored) this.#state = "checked";
  }

  /** Advances the epoch in the background, if the agent has made progress and an epoch is due. */
  observe(progress: number, signal: AbortSignal): void {
    const nowMs = this.#deps.clock.monotonicMs();
    if (progress === this.#covered || nowMs < this.#dueAtMs) return;
    this.#dueAtMs = nowMs + EPOCH_MS;
    this.#advancing ??= this.#advance(progress, signal).finally(() => {
      this.#advancing = undefined;
    });
  }

  /** Advances the epoch now, if the agent has made progress. With a `lease`, the key expires. */
  async flush(progress: number, signal: AbortSignal, lease = 0n): Promise<void> {
    await this.settled();
    this.#lease = lease;
    if (lease !== 0n || progress !== this.#covered) await this.#advance(progress, signal);
  }

  async settled(): Promise<void> {
    await this.#advancing;
  }

  async #advance(progress: number, signal: AbortSignal): Promise<void> {
    try {
      await this.#publishNextEpoch(signal);
      this.#covered = progress;
      this.#isFailing = false;
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      if (isDenied(error)) this.#covered = progress;
      if (!signal.aborted) this.#warn(error);
    }
  }

  async #publishNextEpoch(signal: AbortSignal): Promise<void> {
    const { store, key, timeline, save } = this.#deps;
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const published = await this.#readAndCompare(signal);
      if (this.isRestored) return;
      const next = { ...timeline, epoch: this.#epoch + 1 };
      if (!(await save(next)))
        throw new CodedError("EDATADIR", "Cannot save the epoch in the data directory");
      this.#epoch = next.epoch;
      const { succeeded } = await store.txn(
        {
          compare: [{ key, target: "mod", result: "=", operand: published.modRevision }],
          success: [{ kind: "put", key, value: encodeWith(published, next), lease: this.#lease }],
        },
        { signal },
      );
      if (succeeded) return;
    }
    throw new CodedError("ECONTENDED", `Cannot write ${key}: it changed in each of ${ROUNDS_MAX} attempts`);
  }

  async #readAndCompare(signal: AbortSignal): Promise<Published> {
    const { store, key } = this.#deps;
    return this.compare((await store.get(key, { signal })).kv);
  }

  /** Also takes watch events, which reveal a copy of this directory that runs under the same agent ID. */
  compare(kv: KeyValue | undefined): Published {
    const { timeline, onRestored } = this.#deps;
    // An invalid value is no evidence, and the next epoch replaces it.
    const timelines = publishedSchema.safeParse(tryParseJson(kv?.value)).data?.timelines ?? [];
    if (timelines.some(({ id, epoch }) => id === timeline.id && epoch > this.#epoch)) {
      this.#state = "restored";
      onRestored();
    }
    return { timelines, modRevision: kv?.modRevision ?? 0 };
  }

  #warn(error: unknown): void {
    const { key, log } = this.#deps;
    if (!this.#isFailing)
      log.warn(
        { key, reason: isDenied(error) ? OUTDATED_ROLE : errorMessage(error) },
        "epoch not published; a restore of this host from a snapshot may go undetected",
      );
    this.#isFailing = true;
  }
}

/** The parent counts as used, because one snapshot may be restored any number of times. */
function encodeWith({ timelines }: Published, { id, epoch, parent }: Timeline): string {
  const ofParent = timelines.filter((one) => one.id === parent);
  const others = timelines.filter((one) => one.id !== id && one.id !== parent);
  return JSON.stringify({ timelines: [{ id, epoch }, ...ofParent, ...others].slice(0, TIMELINES_MAX) });
}

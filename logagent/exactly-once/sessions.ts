import { untilAborted } from "../../base/async/abort.ts";
import { type Clock, sleepUnlessAborted } from "../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { InvariantError } from "../../base/invariant.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { type Condition, type Problem, problem } from "../../conf/diagnostics/problems.ts";
import { type FileRegistry, type PathOwners, reportLoss } from "../inputs/file/public.ts";
import type { InputTask, TailDeps } from "../inputs/task.ts";
import {
  keyPrefixOf,
  type SessionLoss,
  type StagedChanges,
  type TransactionalSink,
} from "../outputs/output.ts";
import { sinkProblem } from "../outputs/problems.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { type Decoded, decodePosition } from "./format.ts";
import { type Merged, mergePositions } from "./merge.ts";
import { Mirror } from "./mirror.ts";
import { offlineSession, offlineStamper } from "./offline.ts";
import { SessionSink } from "./session-sink.ts";
import { SessionTask, type TaskSession } from "./session-task.ts";

/** A fenced agent resumes after it has been alone for this long. A successor appears in the store within seconds. */
export const ALONE_MS = 30_000;
const ALONE_POLL_MS = 1_000;
/** Delay between attempts to read unusable positions. */
const RETRY_MS = 30_000;
/** A session usually opens sooner, and then an entry need not scan twice. A new entry does not wait: its first scan is its start. */
const OFFLINE_AFTER_MS = 1_000;

export interface SessionsDeps {
  readonly identity: string;
  /** The caller closes the sink. */
  readonly sink: TransactionalSink;
  readonly checkpoints: CheckpointStore;
  readonly registry: FileRegistry;
  readonly owners: Pick<PathOwners, "newOwnerOf">;
  /** Undefined if the entry is not in the config. */
  readonly isExactlyOnce: (entryPath: string) => boolean | undefined;
  /** Resolves when none of the agent's tasks is stopping. Undefined if the agent has no other tasks. */
  readonly whenNoTaskStops?: (() => Promise<void>) | undefined;
  /** Whether the agent holds its status key, and no other agent claims the same identity. */
  readonly isAlone: () => boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Runs the exactly-once tasks of one identity in consecutive sessions. The sink's `open` fences earlier producers,
 * commits the run id and reads the positions. Then the old tail tasks stop, the positions are merged, and new tail
 * tasks start. No task changes a checkpoint during the merge. Between sessions the tasks run offline: see offline.ts.
 */
export class Sessions {
  readonly #deps: SessionsDeps;
  readonly #before: Promise<void>;
  readonly #tasks = new Set<SessionTask>();
  readonly #closing = new AbortController();
  #current: (TaskSession & { readonly sink: SessionSink; readonly mirror: Mirror }) | undefined;
  #running: Promise<void> | undefined;
  /** Why the next session is not open yet. */
  #blocker: Problem | undefined;
  #vanished = 0;
  /** The positions are read, and the tail tasks are stopping for the merge. */
  #isMerging = false;

  /** The first session waits for `before`. */
  constructor(deps: SessionsDeps, before: Promise<void> = Promise.resolve()) {
    this.#deps = deps;
    this.#before = before;
  }

  get conditions(): readonly Condition[] {
    if (this.#vanished === 0) return [];
    return [problem("positions-vanished", { files: this.#vanished })];
  }

  shipsTo(topic: string): boolean {
    return this.#current?.sink.topics.has(topic) === true;
  }

  /** `start` is called once per session, to start a tail task on that session's sink, and to start one offline. */
  startTask(entry: FileEntry, start: (sink: TailDeps["sink"]) => InputTask): InputTask {
    const task: SessionTask = new SessionTask(entry, {
      start,
      whyWaiting: () => this.#whyWaiting(),
      onStopped: () => this.#tasks.delete(task),
    });
    this.#tasks.add(task);
    if (this.#current !== undefined) {
      this.#current.mirror.include(entry.path);
      task.join(this.#current);
    } else void this.#runOffline(task);
    this.#running ??= this.#before.then(() => this.#run(this.#closing.signal));
    return task;
  }

  /** Resolves when the tasks that are stopping now have stopped. */
  async whenTasksStopped(): Promise<void> {
    await Promise.allSettled(this.#tasks.values().map((task) => task.stopped));
  }

  /** Commits pending checkpoint changes until the signal is aborted, then ends the session and its tasks. Idempotent. */
  async close(options: { readonly signal: AbortSignal }): Promise<void> {
    const { sink } = this.#deps;
    const ended = this.#current?.ended;
    if (ended !== undefined && sink.state.kind === "open" && sink.state.failure === undefined) {
      const signal = AbortSignal.any([options.signal, ended]);
      // A failure is harmless: these changes carry no lines, and the checkpoints have them too.
      await sink.flush({ signal }).catch(() => undefined);
    }
    this.#closing.abort(new Error("the sessions are closing"));
    await this.#running;
    await this.#leaveAll();
  }

  #whyWaiting(): Problem | undefined {
    if (this.#current !== undefined) return undefined;
    const { state } = this.#deps.sink;
    return this.#blocker ?? (state.kind === "closed" ? undefined : state.failure?.problem);
  }

  /** Does nothing if the task has a tail task by then. A lost session's tail task keeps its files open just as well. */
  async #runOffline(task: SessionTask): Promise<void> {
    const { checkpoints, sink, isExactlyOnce, clock } = this.#deps;
    await this.#before;
    if (checkpoints.wasApplied(task.entry.path))
      await sleepUnlessAborted(clock, OFFLINE_AFTER_MS, this.#closing);
    if (this.#isMerging || this.#current !== undefined || this.#closing.signal.aborted) return;
    // The mirror of a lost session still stamps the checkpoints.
    checkpoints.onChange ??= offlineStamper(checkpoints, isExactlyOnce);
    task.join(offlineSession(sink));
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    while (!signal.aborted) {
      try {
        const { kind, reason } = await this.#runSession(signal);
        if (kind === "superseded") await this.#yieldToSuccessor(reason, signal);
        else logger.warn({ reason }, "restarting exactly-once entries from their committed positions");
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof InvariantError) throw error;
        const reason = errorMessage(error);
        if (reason !== this.#blocker?.message) logger.error({ reason }, "exactly-once entries are paused");
        this.#blocker = sinkProblem(error);
        // Each attempt fences the producer, and the newer agent that wrote these positions may still be running.
        if (errorCode(error) === "EPOSITION_VERSION") await this.#untilAlone(signal);
        else await sleepUnlessAborted(clock, RETRY_MS, { signal });
      }
    }
  }

  async #runSession(signal: AbortSignal): Promise<SessionLoss> {
    const { sink, checkpoints, logger } = this.#deps;
    // Once a position has passed a loss, no later run finds that loss again. So its record must be on disk first, or else
    // in the same transaction.
    const { positions, lost } = await sink.open({ signal, barrier: () => checkpoints.writeLosses() });
    const decoded = positions.map(decodePosition);
    const unsaved = decoded.flatMap((position) => (position.kind === "loss" ? position.loss : []));
    this.#isMerging = true;
    // The old tasks kept their files open until now, in case these were deleted while the brokers were unavailable.
    await this.#leaveAll();
    // A draining task still changes its checkpoints, although the config already gives them another delivery mode.
    await untilAborted(Promise.resolve(this.#deps.whenNoTaskStops?.()), { signal });
    signal.throwIfAborted();
    const merged = this.#merge(decoded);
    for (const loss of await checkpoints.restoreLosses(unsaved))
      reportLoss(loss, { totals: checkpoints.lossesWithoutTask, logger });
    // The merge may have moved an offset back, and a crash must not restore it once its lines are on their way.
    await untilAborted(checkpoints.persisted(), { signal });
    this.#isMerging = false;
    const mirror = this.#newMirror(decoded, merged);
    const end = new AbortController();
    const session = { sink: new SessionSink(sink, mirror, end.signal), ended: end.signal, mirror };
    this.#current = session;
    this.#blocker = undefined;
    try {
      for (const task of this.#tasks) {
        mirror.include(task.entry.path);
        task.join(session);
      }
      return await untilAborted(lost, { signal });
    } finally {
      this.#current = undefined;
      mirror.close();
      end.abort(new Error("the session has ended"));
    }
  }

  #merge(positions: readonly Decoded[]): Merged {
    const { identity, checkpoints, registry, owners, isExactlyOnce, logger } = this.#deps;
    const unreadable = positions.filter(({ kind }) => kind === "unreadable");
    if (unreadable.length > 0)
      logger.error(
        { positions: unreadable.length, first: unreadable[0]?.key },
        "cannot read some positions; lines may be duplicated",
      );
    const merged = mergePositions(positions, {
      identity,
      checkpoints,
      ownerOf: (checkpoint) => owners.newOwnerOf(checkpoint) ?? checkpoint.entry,
      isExactlyOnce,
      registry,
      logger,
    });
    this.#vanished ||= merged.vanished;
    if (merged.vanished > 0)
      logger.error(
        { files: merged.vanished },
        "committed positions are missing; resuming from the checkpoints, so lines may be duplicated",
      );
    logger.info({ files: merged.files.size }, "committed positions loaded");
    return merged;
  }

  #newMirror(positions: readonly Decoded[], merged: Merged): Mirror {
    const { identity, sink, checkpoints, isExactlyOnce, random } = this.#deps;
    const writer = `${keyPrefixOf(identity)}${random.uint64().toString(36)}`;
    const stage = (changes: StagedChanges) => {
      // The write runs while the transaction lingers, so that the barrier rarely has to wait.
      void checkpoints.writeLosses();
      sink.stage(changes);
    };
    return new Mirror({ identity, writer, checkpoints, isExactlyOnce, stage }, positions, merged);
  }

  /** Reopening now would fence the successor, and the two agents would fence each other forever. */
  async #yieldToSuccessor(reason: string, signal: AbortSignal): Promise<void> {
    const { identity, logger } = this.#deps;
    logger.error({ reason }, "another agent has taken over; exactly-once entries stop");
    this.#blocker = problem("exactly-once-superseded", { ip: identity });
    await this.#untilAlone(signal);
    signal.throwIfAborted();
    this.#blocker = undefined;
    logger.info("the other agent has stopped, restarting exactly-once entries");
  }

  /** Also resolves when the signal is aborted. */
  async #untilAlone(signal: AbortSignal): Promise<void> {
    const { clock, isAlone } = this.#deps;
    for (
      let aloneMs = 0;
      aloneMs < ALONE_MS && !signal.aborted;
      aloneMs = isAlone() ? aloneMs + ALONE_POLL_MS : 0
    )
      await sleepUnlessAborted(clock, ALONE_POLL_MS, { signal });
  }

  async #leaveAll(): Promise<void> {
    await Promise.all(this.#tasks.values().map((task) => task.leave()));
    this.#deps.checkpoints.onChange = undefined;
  }
}

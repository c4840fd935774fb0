import { type Clock, sleepUnlessAborted } from "../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log/logger.ts";
import { shortened } from "../../conf/fleet/history-query.ts";
import { type HostKeys, replayProgressKey, replayRequestsPrefix } from "../../conf/fleet/keys.ts";
import { type ReplayProgress, readReplayRequest, replayProgressSchema } from "../../conf/fleet/replay.ts";
import { untrustedValue } from "../../conf/fleet/untrusted-json.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { KeyValue } from "../../store/client/types.ts";
import { topicProblems } from "../outputs/output.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { missingTopicsOf } from "./missing-topics.ts";
import { runReplay } from "./run-replay.ts";
import { leftOut, sinkNamed } from "./scope.ts";

/** Further replays wait for their turn. */
const RUNNING_MAX = 2;
/** After a crash, the records of about this long are sent again. */
const SAVE_MS = 1_000;
const OLD_REPAIR =
  'a range with records "somewhere in" it is sent whole, which causes duplicates. A newer logctl counts them';

export interface ReplaysDeps {
  readonly keys: HostKeys;
  readonly store: Pick<StoreClient, "txn">;
  readonly sinks: readonly SinkRuntime[];
  readonly clock: Clock;
  /** Aborting it stops all replays. They continue at the next start. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

interface Replay {
  readonly id: string;
  readonly request: KeyValue;
  readonly progressKey: KeyValue;
  readonly progress: ReplayProgress;
}

/** Runs the replays that the host's keys request, oldest first. Deleting a request cancels it. */
export class Replays {
  readonly #deps: ReplaysDeps;
  readonly #running = new Map<string, { readonly cancel: AbortController; readonly ended: Promise<void> }>();
  /** The replays that have ended, although the keys may not show it yet. */
  readonly #ended = new Set<string>();
  #keys: ReadonlyMap<string, KeyValue> = new Map();

  constructor(deps: ReplaysDeps) {
    this.#deps = deps;
  }

  update(keys: ReadonlyMap<string, KeyValue>): void {
    this.#keys = keys;
    const prefix = replayRequestsPrefix(this.#deps.keys);
    for (const [id, { cancel }] of this.#running)
      if (!keys.has(prefix + id)) cancel.abort(new Error("canceled"));
    for (const id of this.#ended) if (!keys.has(prefix + id)) this.#ended.delete(id);
    const requests = [...keys].filter(([key]) => key.startsWith(prefix));
    for (const [key, request] of requests.sort(([, a], [, b]) => a.createRevision - b.createRevision)) {
      const id = key.slice(prefix.length);
      if (this.#running.size >= RUNNING_MAX || this.#deps.signal.aborted) return;
      const progressKey = keys.get(replayProgressKey(this.#deps.keys, id));
      if (progressKey === undefined || this.#running.has(id) || this.#ended.has(id)) continue;
      const progress = untrustedValue(replayProgressSchema, progressKey.value);
      if (progress?.state === "waiting" || progress?.state === "running")
        this.#start({ id, request, progressKey, progress });
    }
  }

  async settled(): Promise<void> {
    await Promise.all([...this.#running.values()].map(({ ended }) => ended));
  }

  #start(replay: Replay): void {
    const cancel = new AbortController();
    const ended = this.#run(replay, AbortSignal.any([cancel.signal, this.#deps.signal])).then(() => {
      this.#running.delete(replay.id);
      this.#ended.add(replay.id);
      this.update(this.#keys);
    });
    this.#running.set(replay.id, { cancel, ended });
  }

  /** Never rejects. */
  async #run(replay: Replay, stop: AbortSignal): Promise<void> {
    const { sinks, clock } = this.#deps;
    const { id, progress } = replay;
    const log = this.#deps.log.child({ replay: id });
    const request = readReplayRequest(replay.request.value);
    const isLate = () => request !== undefined && clock.wallMs() >= request.deadlineMs;
    // `logctl` shows an unfinished replay as expired.
    if (isLate()) return;
    const late = new AbortController();
    const signal = AbortSignal.any([stop, late.signal]);
    let blockedBy = (): string | undefined => undefined;
    const work = async () => {
      if (request === undefined) throw new Error("this agent cannot read the request: it may be too old");
      const runtime = sinkNamed(sinks, request.sink);
      const onTopics = (topics: readonly string[]) => {
        blockedBy = () => topicProblems(runtime.sink, topics)[0]?.message;
      };
      const isResumed = progress.state === "running";
      log.info({ isResumed }, "replay started");
      if (request.files === undefined && !isResumed) progress.notes = leftOut(sinks, request);
      if (request.files !== undefined && request.allowsDuplicates === undefined)
        progress.notes = [OLD_REPAIR];
      progress.state = "running";
      // After a crash, a repair must know that it may have sent records.
      while (request.files !== undefined && !(await this.#save(replay, progressText(progress), signal)))
        await clock.sleep(SAVE_MS, { signal });
      const sending = { id, request, runtime, clock, progress, isResumed, onTopics, signal };
      await runReplay({ ...sending, missingTopics: missingTopicsOf(runtime, { signal }) });
      progress.state = "done";
      log.info({ records: progress.records, problems: progress.problems.length }, "replay finished");
    };
    const over = new AbortController();
    const working = work()
      .catch((error) => {
        if (signal.aborted) return;
        progress.state = "failed";
        progress.problems.unshift(errorMessage(error));
        log.warn(
          errorCode(error) === undefined ? { err: error } : { reason: errorMessage(error) },
          "replay failed",
        );
      })
      .finally(() => over.abort());
    let saved = "";
    for (let isOver = false; !signal.aborted;) {
      isOver = over.signal.aborted;
      const text = progressText({ ...progress, blockedBy: progress.blockedBy ?? blockedBy() });
      if (text !== saved && (await this.#save(replay, text, signal))) saved = text;
      if (isOver && text === saved) break;
      await sleepUnlessAborted(clock, SAVE_MS, {
        signal: isOver ? signal : AbortSignal.any([signal, over.signal]),
      });
      if (isLate()) late.abort(new Error("the deadline has passed"));
    }
    await working;
    if (this.#deps.signal.aborted && progress.state === "running")
      progress.blockedBy = "the agent has stopped";
    if (signal.aborted) await this.#save(replay, progressText(progress), AbortSignal.timeout(SAVE_MS));
  }

  /** Returns false if the store is unavailable. A replay continues without it. */
  async #save(
    { id, progressKey: { key, createRevision } }: Replay,
    value: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { store, log } = this.#deps;
    const compare = [{ key, target: "create", result: "=", operand: createRevision } as const];
    try {
      await store.txn({ compare, success: [{ kind: "put", key, value, ignoreLease: true }] }, { signal });
      return true;
    } catch (error) {
      log.debug({ replay: id, reason: errorMessage(error) }, "cannot save the progress of a replay");
      return false;
    }
  }
}

function progressText({ finished, cursor, problems, notes, ...rest }: ReplayProgress): string {
  const resumption = rest.state === "running" && { finished, cursor };
  return JSON.stringify({ ...rest, problems: shortened(problems), notes: shortened(notes), ...resumption });
}

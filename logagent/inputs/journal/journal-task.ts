import { readFile } from "node:fs/promises";
import { backoffMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { nodeDisk as disk } from "../../../base/fs/node-disk.ts";
import { systemRandom } from "../../../base/random.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { STATUS_LOSSES_MAX } from "../../../conf/diagnostics/agent-status.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { type Barrier, PendingEnds, type TaskWatermark } from "../barrier.ts";
import { MessageShipper } from "../shared/message-shipper.ts";
import { type Backlog, isLastRun, type StopGoal } from "../stop-goal.ts";
import type { InputStats, InputTask, MessageDeps, TaskDeps, TaskStatus } from "../task.ts";
import { JournalCheckpointer, type JournalProgress, type PositionedProgress } from "./checkpointer.ts";
import type { JournalFile } from "./file-header.ts";
import { JournalProcessor, type ProcessorDeps } from "./journal-processor.ts";
import { JournalReader } from "./journal-reader.ts";
import { type JournalScan, JournalScanner } from "./journal-scanner.ts";
import { type JournalLoss, lossText, NO_LOSSES } from "./losses.ts";
import { backlogOf, initialPosition, type JournalPosition, pendingFiles } from "./position.ts";

/** The stats count all journal entries, including those that the filters exclude. */
export interface JournalStats {
  /** An estimate of the unread entries. */
  readonly entriesBehind: number;
  readonly entriesLost: number;
  /** Newest first, including earlier runs. Each reason starts with the number of entries. */
  readonly losses: readonly JournalLoss[];
}

/** `/tasks` shows the field `journal`. */
type JournalStatus = TaskStatus & { readonly journal: JournalStats };
export type JournalTask = InputTask & { readonly status: JournalStatus };

interface Reading {
  readonly processor: JournalProcessor;
  readonly reader: JournalReader;
}

/** How often the file headers are read. */
export const SCAN_EVERY_MS = 5_000;
/** At a final stop or with `--once`, the rest of a line or multiline record is waited for this long. */
const FINAL_HOLD_MS = 500;
/** A restart doesn't wait for a long `multiline.timeoutMs`. */
const RESTART_HOLD_MS = 5_000;
/** How often `multiline.timeoutMs` is checked while the journal is quiet. */
const EXPIRE_EVERY_MS = 500;
const RETRY = { baseMs: 500, maxMs: 10_000 };

export type JournalDeps = MessageDeps &
  Pick<TaskDeps, "allow" | "idSalt"> & {
    readonly config: { readonly dataDir: string; readonly sink: { readonly type: string } };
    /** Where an entry without a cursor file starts, in place of `from`. */
    readonly inherited?: JournalProgress | undefined;
  };

/** Starts shipping the journal for an entry. Errors are reported in the status and retried. Throws PatternError. */
export function startJournalTask(entry: JournalEntry, deps: JournalDeps): JournalTask {
  return new RunningJournalTask(entry, deps);
}

class RunningJournalTask implements JournalTask {
  readonly entry: JournalEntry;
  readonly #deps: JournalDeps;
  readonly #shipper: MessageShipper<JournalProgress>;
  readonly #checkpointer: JournalCheckpointer;
  readonly #scanner: JournalScanner;
  readonly #loops: Promise<unknown>;
  #files: readonly JournalFile[] = [];
  /** The progress until there is a position. */
  #unpositioned: JournalProgress | undefined;
  #reading: Reading | undefined;
  #ackedPosition: JournalProgress["position"];
  /** The journal's files, as of a scan that began after the goal was set. */
  #target: { readonly goal: StopGoal | undefined; files?: readonly JournalFile[] } | undefined;
  readonly #ends = new PendingEnds<readonly JournalFile[]>();
  #scanned: Barrier | undefined;
  #notingEnd: Promise<void> | undefined;
  #isStarting = true;
  #failures = 0;
  #entriesLost = 0;
  #linesCheckpointed = 0;
  #stopped: Promise<void> | undefined;

  constructor(entry: JournalEntry, deps: JournalDeps) {
    const { directory } = entry.journal;
    this.entry = entry;
    this.#deps = deps;
    this.#shipper = new MessageShipper(entry, deps, {
      source: "the journal",
      onAcked: (progress) => this.#acked(progress),
    });
    const { logger, problems, signal } = this.#shipper;
    this.#checkpointer = new JournalCheckpointer({
      dataDir: deps.config.dataDir,
      entry,
      disk,
      clock: deps.clock,
      logger,
      problems,
    });
    this.#scanner = new JournalScanner(directory, deps.allow);
    this.#loops = Promise.all([
      this.#read(signal),
      this.#watch(signal),
      this.#expireGroups(signal),
      this.#checkpointer.run(signal),
    ]);
  }

  get status(): JournalStatus {
    const progress = this.#reading?.processor.progress;
    const backlog =
      progress === undefined ? { entries: 0, bytes: 0 } : backlogOf(progress.position, this.#files);
    const losses = (progress?.losses.records ?? [])
      .slice(0, STATUS_LOSSES_MAX)
      .map((loss) => ({ ...loss, reason: lossText(loss) }));
    const journal = { entriesBehind: backlog.entries, entriesLost: this.#entriesLost, losses };
    const unreadBytes = backlog.bytes + (this.#reading?.processor.heldBytes ?? 0);
    return {
      ...this.#shipper.status({ isStarting: this.#isStarting, unreadBytes }),
      journal,
      inputStats: inputStatsOf(journal),
    };
  }

  catchUp(): Backlog {
    const position = this.#ackedPosition;
    const target = position && this.#targetFiles();
    const files = position && target && this.#pending(position, target);
    const isRestart = this.#target?.goal?.kind === "restart";
    const reading = this.#reading;
    if (target !== undefined && reading !== undefined) {
      const unread = this.#pending(reading.processor.progress.position, target);
      reading.reader.expireHeld(unread, isRestart ? RESTART_HOLD_MS : FINAL_HOLD_MS);
    }
    return this.#shipper.catchUp(position && files && backlogOf(position, files).bytes);
  }

  watermark(newest: Barrier): TaskWatermark {
    const position = this.#ackedPosition;
    if (newest !== this.#scanned && position !== undefined && this.#stopped === undefined)
      this.#notingEnd ??= this.#noteEnd(newest);
    const lag = position && this.#ends.lag((files) => this.#pending(position, files).length === 0);
    if (lag !== undefined && newest.isUrgent) this.#deps.flush?.hurry();
    return { scanned: this.#scanned, lags: lag === undefined ? [] : [lag] };
  }

  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.#stopped ??= this.#stop(options);
    return this.#stopped;
  }

  async #stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    await Promise.all([this.#shipper.stop(options), this.#loops]);
    const { bytesRead, bytesAcked } = this.#shipper.totals;
    const position = this.#ackedPosition;
    const files = this.#target?.files;
    const isDrained =
      position !== undefined && files !== undefined && this.#pending(position, files).length === 0;
    const isFinal = isLastRun(this.#deps.stopGoal?.()) && isDrained;
    await this.#checkpointer.write(bytesRead > bytesAcked ? "behind" : isFinal ? "final" : undefined);
  }

  #pending(position: JournalPosition, earlier: readonly JournalFile[]): readonly JournalFile[] {
    return pendingFiles(position, { earlier, present: this.#files });
  }

  /** Does nothing if a part of the journal is unreadable. The reader and the watchdog report that. */
  async #noteEnd(barrier: Barrier): Promise<void> {
    const scan = await this.#scan().catch(() => undefined);
    this.#notingEnd = undefined;
    if (scan === undefined || scan.unreadable !== undefined) return;
    this.#ends.add(this.#scanned, scan.files);
    this.#scanned = barrier;
  }

  /** Undefined until the scan for the current goal has ended. The next call repeats a scan that failed. */
  #targetFiles(): readonly JournalFile[] | undefined {
    const goal = this.#deps.stopGoal?.();
    if (this.#target?.goal === goal) return this.#target?.files;
    if (this.#stopped !== undefined) return undefined;
    const target = { goal };
    this.#target = target;
    this.#scan().then(
      ({ files }) => Object.assign(target, { files }),
      (error: unknown) => {
        this.#reading?.reader.fail(error);
        this.#target = undefined;
      },
    );
    return undefined;
  }

  async #read(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const { processor, reader } = this.#reading ?? (await this.#begin());
        // Persist the first cursor before reading, so that `"from": "end"` doesn't skip entries after a crash.
        if (this.#isStarting && !(await this.#checkpointer.write()))
          throw new Error("the initial cursor cannot be saved to disk");
        // A known cursor gets the entry's present filters, but a full disk must not stop its task.
        if (this.#isStarting) this.#checkpointer.update(processor.progress, { isUrgent: true });
        const scan = await this.#scan();
        this.#isStarting = false;
        await reader.follow(scan);
      } catch (error) {
        if (signal.aborted) return;
        this.#reading?.reader.shipOverdue();
        this.#shipper.problems.set("reading", problem("journal-unreadable", { reason: errorMessage(error) }));
        await sleepUnlessAborted(this.#deps.clock, backoffMs(this.#failures++, RETRY, systemRandom), {
          signal,
        });
      }
    }
  }

  /** Determines the start position and creates the reader. Throws while there is no position. */
  async #begin(): Promise<Reading> {
    const { entry } = this;
    const { clock, idSalt } = this.#deps;
    const shipper = this.#shipper;
    const own = await ownProcess(entry, this.#deps);
    const parts = {
      entry,
      own,
      idSalt,
      usesAttributes: shipper.usesAttributes,
      wallMs: () => clock.wallMs(),
    };
    const processor = new JournalProcessor(
      { ...parts, onLoss: (loss, isNew) => this.#lost(loss, isNew) },
      await this.#loadProgress(),
    );
    const reader = new JournalReader({
      processor,
      shipper,
      scan: async () => (await this.#scan()).files,
      onProgress: () => this.#recovered(),
      clock,
    });
    this.#ackedPosition = processor.progress.position;
    this.#reading = { processor, reader };
    return this.#reading;
  }

  async #loadProgress(): Promise<PositionedProgress> {
    const known = this.#unpositioned ?? (await this.#checkpointer.read()) ?? this.#deps.inherited;
    if (known?.position !== undefined) return { ...known, position: known.position };
    const { from } = this.entry;
    const nowUs = this.#deps.clock.wallMs() * 1000;
    const scan = await this.#scanner.scan().catch((error): JournalScan => ({ files: [], unreadable: error }));
    const isEndHidden = from === "end" && scan.files.length === 0 && scan.unreadable !== undefined;
    const progress = known ?? {
      position: undefined,
      notBeforeUs: isEndHidden ? nowUs : 0,
      losses: NO_LOSSES,
    };
    if (scan.files.length > 0) {
      const positioned = {
        ...progress,
        position: initialPosition(scan.files, known === undefined ? from : "beginning"),
      };
      this.#checkpointer.update(positioned, { isUrgent: true });
      return positioned;
    }
    this.#unpositioned = progress;
    this.#checkpointer.update(progress, { isUrgent: true });
    await this.#checkpointer.write();
    throw this.#noFiles(scan);
  }

  /** Throws if no file can be read. */
  async #scan(): Promise<JournalScan> {
    const { problems } = this.#shipper;
    const scan = await this.#scanner.scan();
    this.#files = scan.files;
    if (scan.unreadable === undefined || scan.files.length === 0) problems.clear("files");
    else problems.set("files", problem("journal-partly-unreadable", { reason: withAdvice(scan.unreadable) }));
    if (scan.files.length === 0) throw this.#noFiles(scan);
    return scan;
  }

  #noFiles({ unreadable }: JournalScan): Error {
    return new Error(
      unreadable === undefined
        ? `there are no journal files in ${this.#scanner.name}`
        : withAdvice(unreadable),
    );
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    for (;;) {
      await sleepUnlessAborted(clock, untilGridMs(clock, SCAN_EVERY_MS), { signal });
      if (signal.aborted) return;
      const reader = this.#reading?.reader;
      try {
        if (reader?.check((await this.#scan()).files)) this.#recovered();
      } catch (error) {
        reader?.fail(error);
      }
    }
  }

  async #expireGroups(signal: AbortSignal): Promise<void> {
    if (this.entry.multiline === undefined) return;
    const { clock } = this.#deps;
    for (;;) {
      await sleepUnlessAborted(clock, untilGridMs(clock, EXPIRE_EVERY_MS), { signal });
      if (signal.aborted) return;
      if (!this.#reading?.processor.isOverdue()) continue;
      // The watchdog reports a scan that fails.
      const scan = await this.#scan().catch(() => undefined);
      if (scan !== undefined) this.#reading.reader.expireHeld(scan.files);
    }
  }

  #recovered(): void {
    this.#failures = 0;
    this.#shipper.problems.clear("reading");
  }

  #acked(progress: JournalProgress): void {
    const { linesAcked, linesRejected } = this.#shipper.totals;
    const lines = linesAcked + linesRejected;
    this.#ackedPosition = progress.position;
    // An out-of-order ack is counted before its mark arrives, so every mark is urgent while deliveries are in flight.
    const isUnderWay = progress !== this.#reading?.processor.progress;
    this.#checkpointer.update(progress, { isUrgent: lines > this.#linesCheckpointed });
    if (!isUnderWay) this.#linesCheckpointed = lines;
  }

  #lost(loss: JournalLoss, isNew: boolean): void {
    this.#entriesLost += loss.entries ?? 0;
    const { path, topic } = this.entry;
    const fate = loss.entries === undefined ? "possibly-lost" : "lost";
    this.#deps.onMissing?.({
      fate,
      entry: path,
      topic,
      path,
      cause: lossText(loss),
      noticedAtMs: loss.noticedAtMs,
    });
    if (!isNew) return;
    // The size of lost entries is unknown.
    this.#shipper.totals.lossesUnknown += 1;
    if (loss.entries === undefined) this.#shipper.logger.warn({ loss }, "journal entries may be lost");
    else this.#shipper.logger.error({ loss }, "journal entries are lost");
  }
}

function withAdvice(failure: unknown): string {
  const advice = errorCode(failure) === "EACCES" ? ". Add the agent's user to the group systemd-journal" : "";
  return errorMessage(failure) + advice;
}

/** The process whose entries are excluded. An explicit filter may match the agent's log, unless the sink is stdout. */
async function ownProcess({ journal }: JournalEntry, { config }: JournalDeps): Promise<ProcessorDeps["own"]> {
  if ((journal.units ?? journal.identifiers) !== undefined && config.sink.type !== "stdout") return undefined;
  const bootId = await readFile("/proc/sys/kernel/random/boot_id", "latin1").catch(() => "");
  return { pid: String(process.pid), bootId: bootId.trim().replaceAll("-", "") };
}

export function inputStatsOf({ entriesBehind, entriesLost, losses }: JournalStats): InputStats {
  return {
    entriesBehind,
    losses,
    metrics: [
      {
        name: "logagent_journal_entries_behind",
        help: "Estimated number of unread journal entries, before filtering. Updated every 5 seconds.",
        kind: "gauge",
        value: entriesBehind,
      },
      {
        name: "logagent_journal_entries_lost_total",
        help: "Journal entries that disappeared before they were read, whether or not they match the filters.",
        kind: "counter",
        value: entriesLost,
      },
    ],
  };
}

import { readFile } from "node:fs/promises";
import { backoffMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { nodeDisk as disk } from "../../../base/fs/node-disk.ts";
import { systemRandom } from "../../../base/random.ts";
import type { JournalEntry } from "../../../conf/collect/entry.ts";
import { STATUS_LOSSES_MAX } from "../../../conf/diagnostics/agent-status.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import type { TaskDeps } from "../../runtime/types.ts";
import { type JournalLoss, lossText, NO_LOSSES } from "../../state/checkpoints/lost-entries.ts";
import { MessageShipper } from "../shared/message-shipper.ts";
import type { MessageDeps } from "../shared/types.ts";
import type { JournalFile } from "./file-header.ts";
import { JournalFolders, type JournalLook } from "./journal-folders.ts";
import { JournalReader } from "./journal-reader.ts";
import type { JournalStatus, JournalTask } from "./journal-status.ts";
import { JournalWalk, type Placed, type WalkParts } from "./journal-walk.ts";
import { backlogOf, firstPlace } from "./place.ts";
import type { JournalProgress } from "./progress-file.ts";
import { ProgressKeeper } from "./progress-keeper.ts";

/** How often the file headers are read. */
export const LOOK_EVERY_MS = 5_000;
const RETRY = { baseMs: 500, maxMs: 10_000 };

export type JournalDeps = MessageDeps &
  Pick<TaskDeps, "allow"> & {
    readonly config: { readonly dataDir: string; readonly sink: { readonly type: string } };
  };

/** Starts shipping the journal for an entry. Errors are reported in the status and retried. Throws PatternError. */
export function startJournalTask(entry: JournalEntry, deps: JournalDeps): JournalTask {
  return new RunningJournalTask(entry, deps);
}

class RunningJournalTask implements JournalTask {
  readonly entry: JournalEntry;
  readonly #deps: JournalDeps;
  readonly #shipper: MessageShipper<JournalProgress>;
  readonly #keeper: ProgressKeeper;
  readonly #folders: JournalFolders;
  readonly #loops: Promise<unknown>;
  #files: readonly JournalFile[] = [];
  /** The progress until there is a position. */
  #unplaced: JournalProgress | undefined;
  #reading: { readonly walk: JournalWalk; readonly reader: JournalReader } | undefined;
  #isStarting = true;
  #failures = 0;
  #entriesLost = 0;
  #linesNoted = 0;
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
    const owner = { entry: entry.path, directory };
    this.#keeper = new ProgressKeeper({
      dataDir: deps.config.dataDir,
      owner,
      disk,
      clock: deps.clock,
      logger,
      problems,
    });
    this.#folders = new JournalFolders(directory, deps.allow);
    this.#loops = Promise.all([this.#read(signal), this.#watch(signal), this.#keeper.run(signal)]);
  }

  get status(): JournalStatus {
    const progress = this.#reading?.walk.progress;
    const backlog =
      progress === undefined ? { entries: 0, bytes: 0 } : backlogOf(progress.place, this.#files);
    const losses = (progress?.losses.records ?? [])
      .slice(0, STATUS_LOSSES_MAX)
      .map((loss) => ({ ...loss, reason: lossText(loss) }));
    return {
      ...this.#shipper.status({ isStarting: this.#isStarting, unreadBytes: backlog.bytes }),
      journal: { entriesBehind: backlog.entries, entriesLost: this.#entriesLost, losses },
    };
  }

  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.#stopped ??= this.#stop(options);
    return this.#stopped;
  }

  async #stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    await Promise.all([this.#shipper.stop(options), this.#loops]);
    await this.#keeper.write();
  }

  async #read(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const { reader } = this.#reading ?? (await this.#begin());
        // Persist the first cursor before reading, so that `"from": "end"` doesn't skip entries after a crash.
        if (this.#isStarting && !(await this.#keeper.write()))
          throw new Error("its first cursor is not on disk");
        const look = await this.#look();
        this.#isStarting = false;
        await reader.follow(look);
      } catch (error) {
        if (signal.aborted) return;
        this.#shipper.problems.set("reading", problem("journal-unreadable", { reason: errorMessage(error) }));
        await sleepUnlessAborted(this.#deps.clock, backoffMs(this.#failures++, RETRY, systemRandom), {
          signal,
        });
      }
    }
  }

  /** Determines the start position and creates the reader. Throws while there is no position. */
  async #begin(): Promise<{ readonly reader: JournalReader }> {
    const { entry } = this;
    const { clock } = this.#deps;
    const shipper = this.#shipper;
    const own = await ownProcess(entry, this.#deps);
    const parts = { entry, own, usesAttributes: shipper.usesAttributes, wallMs: () => clock.wallMs() };
    const walk = new JournalWalk(
      { ...parts, onLoss: (loss, isNew) => this.#lost(loss, isNew) },
      await this.#placed(),
    );
    const reader = new JournalReader({
      walk,
      shipper,
      look: async () => (await this.#look()).files,
      onProgress: () => this.#recovered(),
      clock,
    });
    this.#reading = { walk, reader };
    return this.#reading;
  }

  async #placed(): Promise<Placed> {
    const known = this.#unplaced ?? (await this.#keeper.read());
    if (known?.place !== undefined) return { ...known, place: known.place };
    const { from } = this.entry;
    const nowUs = this.#deps.clock.wallMs() * 1000;
    const look = await this.#folders.look().catch((error): JournalLook => ({ files: [], unreadable: error }));
    const isEndHidden = from === "end" && look.files.length === 0 && look.unreadable !== undefined;
    const progress = known ?? { place: undefined, notBeforeUs: isEndHidden ? nowUs : 0, losses: NO_LOSSES };
    if (look.files.length > 0) {
      const placed = { ...progress, place: firstPlace(look.files, known === undefined ? from : "beginning") };
      this.#keeper.note(placed, { hasShipped: true });
      return placed;
    }
    this.#unplaced = progress;
    this.#keeper.note(progress, { hasShipped: true });
    await this.#keeper.write();
    throw this.#noFiles(look);
  }

  /** Throws if no file can be read. */
  async #look(): Promise<JournalLook> {
    const { problems } = this.#shipper;
    const look = await this.#folders.look();
    this.#files = look.files;
    if (look.unreadable === undefined || look.files.length === 0) problems.clear("files");
    else problems.set("files", problem("journal-partly-unreadable", { reason: withAdvice(look.unreadable) }));
    if (look.files.length === 0) throw this.#noFiles(look);
    return look;
  }

  #noFiles({ unreadable }: JournalLook): Error {
    return new Error(
      unreadable === undefined ? `there is no journal file in ${this.#folders.name}` : withAdvice(unreadable),
    );
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    for (;;) {
      await sleepUnlessAborted(clock, untilGridMs(clock, LOOK_EVERY_MS), { signal });
      if (signal.aborted) return;
      const reader = this.#reading?.reader;
      try {
        if (reader?.check((await this.#look()).files)) this.#recovered();
      } catch (error) {
        reader?.fail(error);
      }
    }
  }

  #recovered(): void {
    this.#failures = 0;
    this.#shipper.problems.clear("reading");
  }

  #acked(progress: JournalProgress): void {
    const { linesAcked, linesRejected } = this.#shipper.totals;
    const lines = linesAcked + linesRejected;
    // An out-of-order ack is counted before its mark arrives, so every mark is urgent while deliveries are in flight.
    const isUnderWay = progress !== this.#reading?.walk.progress;
    this.#keeper.note(progress, { hasShipped: lines > this.#linesNoted });
    if (!isUnderWay) this.#linesNoted = lines;
  }

  #lost(loss: JournalLoss, isNew: boolean): void {
    this.#entriesLost += loss.entries ?? 0;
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
async function ownProcess({ journal }: JournalEntry, { config }: JournalDeps): Promise<WalkParts["own"]> {
  if ((journal.units ?? journal.identifiers) !== undefined && config.sink.type !== "stdout") return undefined;
  const boot = await readFile("/proc/sys/kernel/random/boot_id", "latin1").catch(() => "");
  return { pid: String(process.pid), boot: boot.trim().replaceAll("-", "") };
}

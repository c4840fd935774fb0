import { untilAborted } from "../../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { isExactlyOnce } from "../../../conf/collect/inputs/file.ts";
import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import type { FileProgress, RotatedFile } from "../../../conf/fleet/tasks-query.ts";
import { FINAL_FLUSH } from "../../pipeline/framing/types.ts";
import type { SourceContext } from "./context/source-context.ts";
import type { FolderHints, Hint } from "./disk/folder-hints.ts";
import { type Backlog, backlogOf, progressOf, rotatedOf } from "./following/backlog.ts";
import { closeFile } from "./following/closing.ts";
import { Following } from "./following/following.ts";
import { HeldFiles } from "./held/held-files.ts";
import { nextLookMs } from "./held/look-times.ts";
import type { TailedFile } from "./held/tailed-file.ts";
import type { Generation } from "./lanes/generation.ts";
import { Shipping } from "./reading/shipping.ts";
import { Scanner } from "./scanning/scanner.ts";

/**
 * Finds the files of one entry, holds them open, and ships their new lines. Only `poll()` starts work, and it never waits for a sink.
 * Shipments run in the background, at most one for each file.
 */
export class TailSource {
  readonly #context: SourceContext;
  readonly #shipping: Shipping;
  readonly #held: HeldFiles;
  readonly #scanner: Scanner;
  readonly #following: Following;

  #withoutFilesSinceMs: number | undefined;
  #lookDuringScan: Promise<void> | undefined;
  readonly #stopping = new AbortController();

  constructor(context: SourceContext, watches?: Pick<FolderHints, "silentSinceMs">) {
    this.#context = context;
    this.#shipping = new Shipping(context);
    this.#held = new HeldFiles(context, () => {
      const { trustsFolders, folders } = this.#scanner.survey;
      return trustsFolders ? watches?.silentSinceMs(folders) : undefined;
    });
    this.#scanner = new Scanner(this.#held);
    this.#following = new Following(this.#held, this.#shipping, this.#stopping.signal);
  }

  get files(): Iterable<TailedFile> {
    return this.#held.files.values();
  }

  get openFiles(): number {
    return this.#held.files.size;
  }

  /** The number of files that are watched by name. They have nothing to ship, or wait for a descriptor. */
  get closedFiles(): number {
    return this.#count(({ state, isMatched }) => state === "waiting" || (state === "closed" && isMatched));
  }

  /** Closed files that have something to ship, and wait for their turn. */
  get waitingFiles(): number {
    return this.#count(({ state }) => state === "waiting");
  }

  /** The topics that are in use, or were used recently. */
  get topics(): readonly string[] {
    return this.#shipping.topicTurns.names;
  }

  get backlog(): Backlog {
    return backlogOf(this.#held);
  }

  get progress(): readonly FileProgress[] {
    return progressOf(this.#held);
  }

  get rotated(): readonly RotatedFile[] {
    return rotatedOf(this.#held);
  }

  get cpuProblems(): readonly Problem[] {
    return this.#shipping.scheduler.problems;
  }

  get isHeldByRate(): boolean {
    return this.#shipping.rateLimit?.isThrottling(this.#context.deps.clock.monotonicMs()) === true;
  }

  /** The time since which scans have found no file, in monotonic milliseconds. Undefined: there is a file, or no scan has run yet. */
  get withoutFilesSinceMs(): number | undefined {
    return this.#withoutFilesSinceMs;
  }

  /** The folders that would show a new file, as of the last scan. */
  get folders(): readonly string[] {
    return this.#scanner.survey.folders;
  }

  /** The time of the next poll, in monotonic milliseconds. It is at most LOOK_MS after the last one while lines are in flight. */
  get dueMs(): number {
    const isBusy =
      this.#shipping.topicTurns.isShipping ||
      this.#context.settling.ledgers.size > 0 ||
      this.#scanner.mayOpenMore;
    const { lookedAtMs } = this.#following;
    const busyMs = isBusy ? nextLookMs({ grownAtMs: lookedAtMs }, lookedAtMs) : Number.POSITIVE_INFINITY;
    return Math.min(this.#context.timing.nextMs, this.#held.looks.firstMs, this.#held.quiet.dueMs, busyMs);
  }

  /**
   * Takes a hint about a folder. Returns true if it may concern this entry: a poll is then due. A write does not hurry a crowded task,
   * because its next round of looks is near.
   */
  hint(hint: Hint): boolean {
    const isCrowded = this.#context.deps.clock.monotonicMs() < this.#following.crowdedUntilMs;
    let isOurs = hint.kind === "names";
    if (hint.kind !== "names") {
      for (const file of this.#held.at(hint.path)) {
        if (file.failedReads === 0) file.lookAt(0);
        isOurs = true;
      }
    }
    // A program that starts may create a lock file or a link's target first, and a watch reports only its first event.
    if (hint.kind === "name")
      isOurs ||= this.#withoutFilesSinceMs !== undefined || this.#scanner.survey.pattern.mayMatch(hint.path);
    if (isOurs && hint.kind !== "content") this.#context.timing.hurry();
    return isOurs && !(isCrowded && hint.kind === "content");
  }

  /** Runs the scan and the looks that are due, and starts to ship new lines. */
  async poll(): Promise<void> {
    try {
      if (this.#context.deps.clock.monotonicMs() >= this.#context.timing.nextMs) await this.#scan();
      else if (this.#scanner.mayOpenMore) await this.#scanner.openMore(this.#stopping);
    } finally {
      // Open files are still read if the scan fails.
      await this.#look();
    }
  }

  /** Looks at the live files while a poll waits for its scan. A scan may take minutes, because it unpacks files. Never rejects. */
  lookDuringScan(): Promise<void> {
    if (!this.#following.isScanning) return Promise.resolve();
    this.#lookDuringScan ??= this.#look()
      .catch((error: unknown) =>
        this.#context.problems.set("scan", problem("scan-failed", { reason: errorMessage(error) })),
      )
      .finally(() => {
        this.#lookDuringScan = undefined;
      });
    return this.#lookDuringScan;
  }

  /** Resolves when all shipments have ended. All lines that the last poll saw are then delivered. */
  idle(): Promise<void> {
    return this.#following.idle();
  }

  /** Ships a file to its end, including an unfinished line or record. */
  shipWhole(file: TailedFile): Promise<void> {
    this.#following.ship(file, FINAL_FLUSH);
    return this.idle();
  }

  /** Aborts waiting deliveries, and stops reading. Files stay open. */
  async stop(): Promise<void> {
    const reason = new Error("the task is stopping");
    this.#stopping.abort(reason);
    for (const file of this.#held.files.values()) file.shipment?.abort.abort(reason);
    await this.idle();
  }

  /** Resolves when everything delivered is acknowledged; rejects with the signal's reason. */
  async settled(options: { readonly signal: AbortSignal }): Promise<void> {
    const ledgers = [
      ...this.#held.files.values().map(({ cursor }) => cursor.ledger),
      ...this.#context.settling.ledgers.values(),
    ];
    await untilAborted(Promise.all(ledgers.map((ledger) => ledger.whenSettled())), options);
  }

  /** Closes every file. Call this after `stop()`. Later acknowledgements move no checkpoint. */
  close(): void {
    for (const file of [...this.#held.files.values()]) closeFile(file, this.#held);
    for (const generation of this.#held.lanes.generations) {
      this.#context.deps.openFiles.withdraw(generation.key);
      this.#held.lanes.remove(generation);
    }
    const { entry, deps, settling } = this.#context;
    // A commit after this would move no checkpoint, and the next task would find the same lines in a copy.
    const files = isExactlyOnce(entry) ? [...settling.ledgers.values()] : settling.dispensable();
    deps.sink.abandon?.({ topics: this.topics, files });
    settling.close();
  }

  #count(isCounted: (generation: Generation) => boolean): number {
    return this.#held.lanes.generations.reduce(
      (count, generation) => count + Number(isCounted(generation)),
      0,
    );
  }

  async #look(): Promise<void> {
    if (this.#context.deps.clock.monotonicMs() >= this.#held.quiet.dueMs) await this.#held.quiet.sweepDue();
    await this.#following.look();
  }

  /** Scans when the task has its turn. Does nothing if the task stops meanwhile. */
  async #scan(): Promise<void> {
    const { clock, scans } = this.#context.deps;
    const { signal } = this.#stopping;
    const scan = async () => {
      const beganAtMs = clock.monotonicMs();
      try {
        await this.#scanner.scan({ signal });
      } finally {
        const endedAtMs = clock.monotonicMs();
        this.#context.timing.scanned({ beganAtMs, endedAtMs, isStale: this.#scanner.isStale });
      }
    };
    this.#following.scanBegins();
    try {
      await scans.run(scan, { signal });
      this.#context.problems.clear("scan");
    } catch (error) {
      if (signal.aborted) return;
      if (errorCode(error) === undefined) throw error;
      this.#context.problems.set("scan", problem("scan-failed", { reason: errorMessage(error) }));
    } finally {
      while (this.#lookDuringScan !== undefined) await this.#lookDuringScan;
      this.#following.scanEnds();
    }
    this.#context.refusedLines.clearIfOver();
    const hasFiles = this.openFiles > 0 || this.closedFiles > 0;
    this.#withoutFilesSinceMs = hasFiles ? undefined : (this.#withoutFilesSinceMs ?? clock.monotonicMs());
  }
}

import { dirname } from "node:path";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import { type Checkpoint, keyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import { presentPath } from "../disk/open-file.ts";
import type { Generation } from "../lanes/generation.ts";
import { Lanes } from "../lanes/lanes.ts";
import { nextLookMs } from "./look-times.ts";
import { LooksDue } from "./looks-due.ts";
import { IN_FULL_MS, QuietFiles, type Silence, WIDE_FILES_MIN } from "./quiet-files.ts";
import { IDLE_MS } from "./rotation-times.ts";
import type { NewlyOpen } from "./seen-file.ts";
import { Series } from "./series.ts";
import { TailedFile } from "./tailed-file.ts";

/** The open files of one task. A generation is `open` or `drained` exactly while its file is here. */
export class HeldFiles {
  readonly context: SourceContext;
  readonly lanes = new Lanes();
  readonly looks = new LooksDue<TailedFile>();
  readonly quiet: QuietFiles;
  readonly series = new Series(this.lanes);
  readonly #files = new Map<Generation, TailedFile>();

  /** The open files, by the record that each is shipping. */
  readonly #shippers = new Map<Checkpoint, TailedFile>();
  #unpacked = 0;
  #changes = 0;

  constructor(context: SourceContext, silence?: Silence) {
    this.context = context;
    this.quiet = new QuietFiles(context.deps.clock, silence);
  }

  get isWide(): boolean {
    return this.isWideWith(this.#files.size);
  }

  isWideWith(files: number): boolean {
    return files >= (this.context.deps.wideFilesMin ?? WIDE_FILES_MIN);
  }

  /** Goes up whenever a file is opened or closed. */
  get changes(): number {
    return this.#changes;
  }

  get files(): ReadonlyMap<Generation, TailedFile> {
    return this.#files;
  }

  /** The number of open files that were unpacked into the data folder. */
  get unpacked(): number {
    return this.#unpacked;
  }

  /** The open files of a lane, the oldest first. */
  at(path: string): readonly TailedFile[] {
    return this.lanes.at(path)?.generations.flatMap((generation) => this.#files.get(generation) ?? []) ?? [];
  }

  mayShip({ generation }: TailedFile, nowMs: number): boolean {
    return this.lanes.of(generation).mayShip(generation, nowMs);
  }

  /** Is it a live file that stays with this task, and behind no file that is still to be opened or linked? */
  isInOrder(file: TailedFile): boolean {
    const { generation } = file;
    const lane = this.lanes.of(generation);
    if (!generation.isLive || generation.isLeaving || this.series.isWaiting(file)) return false;
    return lane.mayOpen(generation) && !lane.hasOlder(generation, "found");
  }

  /** Are bytes of a closed or cut content still on their way to the destination? */
  isInFlight(record: Checkpoint): boolean {
    return this.context.settling.ledgers.has(record) || this.#shippers.has(record);
  }

  /** The offset after the last byte of a content that is acknowledged, in flight, or in memory. */
  sentTo(record: Checkpoint): number {
    return this.#shippers.get(record)?.deliverableTo ?? this.context.settling.sentTo(record);
  }

  /** Takes over a descriptor, and claims its file. */
  hold(generation: Generation, record: Checkpoint, opened: NewlyOpen): TailedFile {
    const { context, looks } = this;
    const { claims, clock, openFiles } = context.deps;
    const nowMs = clock.monotonicMs();
    const file = new TailedFile(opened, { generation, ledger: context.newLedger(record), looks, nowMs });
    const { lastClose } = generation;
    // An unfinished line has waited while its file was closed, too.
    if (generation.record === record && lastClose?.stamp.size === BigInt(file.size))
      file.grownAtMs = lastClose.grownAtMs;
    generation.record = record;
    generation.lastClose = undefined;
    generation.become("open", nowMs);
    if (file.isUnpacked) claims.takeContent(record, context);
    else claims.take(record, context);
    this.#unpacked += Number(file.isUnpacked);
    this.#changes += 1;
    this.#files.set(generation, file);
    this.#shippers.set(record, file);
    this.series.add(file, topicOfFile(context.entry, record.path));
    openFiles.add(file);
    file.lookAt(0);
    return file;
  }

  /** Call this after a look. A wide task leaves a quiet file to the sweeps. */
  leaveToSweeps(file: TailedFile, nowMs: number): void {
    if (!this.isWide || !file.isQuiet || this.looks.isDue(file, nowMs) || this.series.isWaiting(file)) return;
    this.quiet.add(file, nowMs);
    const fullMs = nextLookMs(file, nowMs) + IN_FULL_MS;
    file.lookAt(file.usage === "idle" ? fullMs : Math.min(fullMs, file.grownAtMs + IDLE_MS));
  }

  /** A file goes on with the content that has replaced its old one. */
  startOver(file: TailedFile, record: Checkpoint): void {
    this.#shippers.delete(file.record);
    this.#shippers.set(record, file);
    file.startOver(this.context.newLedger(record), this.context.deps.clock.monotonicMs());
    this.series.startedOver(file);
  }

  /** Gives up a file that is not shipping. The caller closes the descriptor, or hands it on. */
  release(file: TailedFile): void {
    const { context } = this;
    const { claims, clock, deletedFiles, openFiles } = context.deps;
    this.noteFolder(file);
    file.generation.become("closed", clock.monotonicMs());
    claims.release(file.isUnpacked ? file.record.id : keyOf(file.recordOnDisk), context);
    context.settling.add(file.cursor.ledger);
    this.#unpacked -= Number(file.isUnpacked);
    this.#changes += 1;
    this.quiet.delete(file);
    this.#files.delete(file.generation);
    this.#shippers.delete(file.record);
    this.series.remove(file);
    file.stopLooking();
    openFiles.delete(file);
    deletedFiles.forget(file);
  }

  /** The kernel knows where an open file went. A later search looks there. */
  noteFolder(file: TailedFile): void {
    const path = presentPath(file.fd);
    if (path !== undefined) this.context.deps.checkpoints.setFolder(file.recordOnDisk, dirname(path));
  }
}

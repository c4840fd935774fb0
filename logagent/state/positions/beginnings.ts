import { dirname } from "node:path";
import { z } from "zod";
import type { Abortable } from "../../../base/async/abort.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { isCompressedName, unambiguousActivePaths } from "../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { isCompressed } from "../../inputs/file/fs/decompress.ts";
import { holdsBefore } from "../../inputs/file/fs/hash.ts";
import { type OpenedFile, peek } from "../../inputs/file/fs/open.ts";
import { lastLineStart, Probe } from "../../inputs/file/fs/probe.ts";
import { statOf } from "../../inputs/file/fs/stat.ts";
import { hasMtimeOf } from "../../inputs/file/fs/times.ts";
import { writtenSize } from "../../inputs/file/fs/zero-padding.ts";
import { GlobMatcher } from "../../inputs/file/scan/matches.ts";
import { neverAtPathMs } from "../../inputs/file/stream/blind-window.ts";
import type { InitialSnapshot, TailDeps } from "../../inputs/file/task/context.ts";
import { SourceContext } from "../../inputs/file/task/context.ts";
import { firstSample } from "../../inputs/file/task/new-checkpoints.ts";
import { isIgnoredByAge } from "../../pipeline/rules/ignore-older.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import { stableKeyOf } from "../checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import { type VersionedFile, versionedFile } from "../versioned-file.ts";

/** How often to check whether the checkpoints have taken over, and to retry a failed write. */
const POLL_MS = 1_000;

export interface BeginningsDeps {
  readonly path: string;
  readonly disk: Disk;
  readonly checkpoints: Pick<CheckpointStore, "wasApplied" | "persisted" | "failure">;
  /** Whether the config has an exactly-once entry with this path. */
  readonly isWanted: (entryPath: string) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Persists each new entry's {@link Beginning} across restarts and edits of the entry. It is dropped when the entry is
 * removed, or once durable checkpoints include the entry. A failed write is logged and retried.
 */
export class Beginnings {
  readonly #deps: BeginningsDeps;
  readonly #file: ReturnType<typeof beginningsFile>;
  /** By entry path. */
  readonly #byEntry = new Map<string, Beginning>();
  readonly #closing = new AbortController();
  /** Memory differs from the file. */
  #isChanged = false;
  #hasFailed = false;
  #running: Promise<void> = Promise.resolve();
  #queued: Promise<void> | undefined;
  #isPollScheduled = false;

  private constructor(deps: BeginningsDeps) {
    this.#deps = deps;
    this.#file = beginningsFile(deps.disk, deps.path);
  }

  /** Throws CodedError "EVERSION" for a newer format. An unreadable file is logged and replaced. */
  static async open(deps: BeginningsDeps): Promise<Beginnings> {
    const beginnings = new Beginnings(deps);
    try {
      for (const stored of (await beginnings.#file.read())?.beginnings ?? [])
        beginnings.#byEntry.set(stored.entry, new Beginning(stored));
    } catch (error) {
      if (errorCode(error) === "EVERSION") throw error;
      deps.logger.error(
        { reason: errorMessage(error) },
        "cannot read the start state of new exactly-once entries; files rotated since their first start are not shipped",
      );
      beginnings.#isChanged = true;
    }
    beginnings.follow();
    return beginnings;
  }

  /** Call this when the config has changed. */
  follow(): void {
    for (const path of this.#byEntry.keys()) if (!this.#deps.isWanted(path)) this.#drop(path);
    void this.#save();
  }

  /** Takes the snapshot if the entry has none. Resolves when it is on disk, or the write has failed. */
  async note(entry: FileEntry, deps: TailDeps, options: Abortable): Promise<void> {
    if (this.#byEntry.has(entry.path)) return;
    const beginning = await Beginning.take(entry, deps, options);
    if (!this.#deps.isWanted(entry.path)) return;
    this.#byEntry.set(entry.path, beginning);
    this.#isChanged = true;
    await this.#save();
  }

  get(entryPath: string): Beginning | undefined {
    return this.#byEntry.get(entryPath);
  }

  /** Call this after the merge. Returns undefined if the entry is not new. */
  enter(entry: FileEntry, deps: TailDeps): Beginning | undefined {
    if (deps.checkpoints.wasApplied(entry.path)) return undefined;
    const beginning = this.#byEntry.get(entry.path);
    beginning?.enter(entry, deps);
    return beginning;
  }

  /** Call this while the checkpoints are still open. Idempotent. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#save();
  }

  #drop(entryPath: string): void {
    if (this.#byEntry.delete(entryPath)) this.#isChanged = true;
  }

  /** One save runs and at most one is queued, so entries that start together share a write. Never rejects. */
  #save(): Promise<void> {
    this.#queued ??= this.#running.then(() => {
      this.#queued = undefined;
      this.#running = this.#dropReplaced().then(() => this.#writeIfChanged());
      return this.#running;
    });
    return this.#queued;
  }

  async #dropReplaced(): Promise<void> {
    const { checkpoints } = this.#deps;
    const applied = [...this.#byEntry.keys()].filter((path) => checkpoints.wasApplied(path));
    if (applied.length === 0) return;
    await checkpoints.persisted();
    if (checkpoints.failure === undefined) for (const path of applied) this.#drop(path);
  }

  async #writeIfChanged(): Promise<void> {
    const { path, logger } = this.#deps;
    if (this.#isChanged) {
      this.#isChanged = false;
      try {
        await this.#write();
        if (this.#hasFailed)
          logger.info({ path }, "start state of exactly-once entries written after an earlier failure");
        this.#hasFailed = false;
      } catch (error) {
        if (!this.#hasFailed)
          logger.error(
            { path, reason: errorMessage(error) },
            "cannot write the start state of exactly-once entries; a restart may skip rotated files",
          );
        this.#hasFailed = true;
        this.#isChanged = true;
      }
    }
    if (this.#hasFailed || this.#byEntry.size > 0) void this.#schedulePoll();
  }

  async #write(): Promise<void> {
    const { disk, path } = this.#deps;
    const beginnings = [...this.#byEntry.values()].map(({ stored }) => stored);
    // The folder may be missing after a start on a full disk.
    await disk.makeFolder(dirname(path));
    if (beginnings.length > 0) return await this.#file.write({ beginnings });
    await disk.remove(path).catch((error: unknown) => {
      if (errorCode(error) !== "ENOENT") throw error;
    });
    await disk.syncFolder(dirname(path));
  }

  async #schedulePoll(): Promise<void> {
    if (this.#isPollScheduled) return;
    this.#isPollScheduled = true;
    await sleepUnlessAborted(this.#deps.clock, POLL_MS, this.#closing);
    this.#isPollScheduled = false;
    if (!this.#closing.signal.aborted) await this.#save();
  }
}

/**
 * A snapshot of a new entry's files, taken when the entry is applied, so that its start point does not depend on how
 * long the brokers take to respond. Only the positions topic can confirm that the entry is new, so the snapshot enters
 * the checkpoints after the merge.
 */
export class Beginning implements InitialSnapshot {
  readonly atMs: number;
  readonly keys: ReadonlySet<string>;
  readonly stored: StoredBeginning;

  constructor(stored: StoredBeginning) {
    this.atMs = stored.atMs;
    this.keys = new Set(stored.keys);
    this.stored = stored;
  }

  /** Rejects with the signal's reason. */
  static async take(
    entry: FileEntry,
    deps: TailDeps,
    options: { readonly signal: AbortSignal },
  ): Promise<Beginning> {
    const stored: StoredBeginning = { entry: entry.path, atMs: deps.clock.wallMs(), keys: [], files: [] };
    // Silent, because the task reports the same problems at its first scan.
    const context = new SourceContext(entry, { ...deps, logger: deps.logger.child({}, { level: "silent" }) });
    await deps.scans.run(async () => {
      const { present } = await new GlobMatcher(context).match(options);
      const slice = new TimeSlice(deps.clock);
      for (const [key, { paths }] of present) {
        stored.keys.push(key);
        const [path] = paths;
        const snapshot =
          path === undefined || isCompressedName(path)
            ? undefined
            : peek(path, context.openLimits, (file) => snapshotFile(path, file, context));
        if (snapshot !== undefined) stored.files.push(snapshot);
        if (slice.isOver) await slice.yieldTurn(options);
      }
    }, options);
    return new Beginning(stored);
  }

  /** Creates the checkpoints. Call this after the merge, if the entry is still new. The files may have changed since. */
  enter(entry: FileEntry, deps: TailDeps): void {
    createCheckpoints(this.stored.files, new SourceContext(entry, deps));
  }
}

/** Creates a checkpoint for each snapshot of a file that has none. */
export function createCheckpoints(files: Iterable<FileSnapshot>, context: SourceContext): void {
  const { entry } = context;
  const { checkpoints, owners } = context.deps;
  const knownPaths = new Set([...checkpoints.ofEntry(entry.path)].map(({ path }) => path));
  for (const file of files) {
    const { folder, ...fields } = file;
    const { path } = fields;
    if (checkpoints.find(fields).length > 0 || owners.ownerOf(path) !== entry.path) continue;
    // The first scan decides whether a file with a rotated name is a log of its own.
    const isLeftToScan = () => unambiguousActivePaths(path).length > 0 && isIntact(file, context);
    if (entry.from === "beginning" && (knownPaths.has(path) || isLeftToScan())) continue;
    const topic = topicOfFile(entry, path);
    checkpoints.create({
      ...fields,
      ...(folder !== dirname(path) && { folder }),
      // Other files may have been at the path between the known ones and this one.
      ...(knownPaths.has(path) && { leftAtMs: neverAtPathMs(fields) }),
      foundAtMs: fields.seenAtMs,
      entry: entry.path,
      topic,
    });
  }
}

/** Whether the file is still at its path, and has not been truncated. It is opened only if it was written since. */
export function isIntact(snapshot: FileSnapshot, context: SourceContext): boolean {
  const stats = statOf(snapshot.path);
  if (stats === undefined || stableKeyOf(stats) !== stableKeyOf(snapshot)) return false;
  if (Number(stats.size) === snapshot.seen && hasMtimeOf(stats, snapshot)) return true;
  return context.peek(snapshot.path, (file) => holdsStream(file, snapshot)) === true;
}

export function holdsStream({ fd, stats }: OpenedFile, snapshot: FileSnapshot): boolean {
  const { seen, fingerprint } = snapshot;
  return (
    stableKeyOf(stats) === stableKeyOf(snapshot) &&
    stats.size >= seen &&
    holdsBefore(fd, fingerprint, fingerprint.length)
  );
}

/** Undefined if the first scan would not create a checkpoint for this file. */
export function snapshotFile(
  path: string,
  { fd, stats, path: realPath }: OpenedFile,
  { entry, deps }: SourceContext,
): FileSnapshot | undefined {
  const probe = new Probe(fd, stats);
  const nowMs = deps.clock.wallMs();
  const isTooOld = isIgnoredByAge(entry, { mtimeMs: probe.mtimeMs, nowMs, isKnown: false });
  if (isCompressed(probe) || (isTooOld && entry.from === "beginning")) return undefined;
  const offset = entry.from === "end" ? lastLineStart(probe, writtenSize(probe, probe.size)) : 0;
  const initial = firstSample({ path, probe, identity: stats }, { offset, nowMs });
  return { ...initial, writtenAtMs: Math.ceil(probe.mtimeMs), folder: dirname(realPath) };
}

const FILE_VERSION = 1;

const count = z.int().min(0);
const bigintString = z.codec(z.string().regex(/^-?\d+$/), z.bigint(), { decode: BigInt, encode: String });
const bytesHash = z.object({ length: count, hash: z.string() });
const snapshotSchema = z
  .object({
    path: z.string(),
    /** With symlinks resolved. */
    folder: z.string(),
    dev: bigintString,
    ino: bigintString,
    birthtimeNs: bigintString,
    fingerprint: bytesHash,
    offset: count,
    tail: bytesHash,
    furthest: z.object({ to: count, tail: bytesHash }).exactOptional(),
    seen: count,
    seenAtMs: z.number(),
    writtenAtMs: z.number(),
  })
  .refine(({ seen, offset }) => seen >= offset);
const beginningSchema = z.object({
  /** The `path` of the config entry. */
  entry: z.string(),
  atMs: z.number(),
  keys: z.array(z.string()),
  files: z.array(snapshotSchema),
});
const contentSchema = z.object({ beginnings: z.array(beginningSchema) });

/** A file at the time of the snapshot. The fields are those of its checkpoint. */
export type FileSnapshot = z.output<typeof snapshotSchema>;
export type StoredBeginning = z.output<typeof beginningSchema>;

/** See docs/internals/file-formats.md. */
function beginningsFile(disk: Disk, path: string): VersionedFile<z.output<typeof contentSchema>> {
  return versionedFile({
    disk,
    path,
    version: FILE_VERSION,
    parse: (value) => contentSchema.parse(value),
    asJson: (content) => contentSchema.encode(content),
  });
}

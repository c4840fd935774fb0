// Reads logs without a task, for replay, verify and take-over. A generation is the live file of a log, or one of its rotated
// files. List them, open one, and frame its bytes as a task would.
import { randomUUID } from "node:crypto";
import { closeSync, statfsSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { CodedError } from "../../../base/errors.ts";
import {
  activePathsOf,
  isCompressedName,
  unambiguousActiveNames,
  unambiguousActivePaths,
} from "../../../base/patterns/rotated-names.ts";
import { decompress, eachChunk, isCompressed, whyUnreadable } from "../../files/decompress.ts";
import { toListedFile } from "../../files/directory-cache.ts";
import { FINGERPRINT_BYTES } from "../../files/hash.ts";
import { openAgain } from "../../files/open.ts";
import { bytesAt } from "../../files/probe.ts";
import { realPathOf } from "../../files/stat.ts";
import { fileKeyOf, type NamedFile } from "../../files/times.ts";
import type { LinePipeline } from "../../pipeline/rules/line-pipeline.ts";
import type { PipelineInput, PipelineOutput } from "../../pipeline/rules/types.ts";
import { isCertainlyRotated } from "./rotation/classify.ts";
import { DirectoryView } from "./rotation/directory-view.ts";
import { GlobMatcher } from "./scan/matches.ts";
import { ageOf } from "./stream/age.ts";
import type { SourceContext } from "./task/context.ts";
import { predecessorsInSeries } from "./task/series.ts";

/** An archive may take this share of the free disk space. Two replays and a query then leave some for the checkpoints. */
const FREE_SPACE_SHARE = 1 / 4;

export interface Generation extends NamedFile {
  /** The path at which it was written. */
  readonly logPath: string;
  /** `logPath`, and other logs that its name or inode points to. `*.log` lists `app-1.log.gz` with `app-1.log`, but it may be of `app.log`. */
  readonly possibleLogs: Set<string>;
  /** The context of the entry that owns `logPath`. */
  readonly context: SourceContext;
  /** `candidate`: its name or place fits a rotated file, but it may be another program's log. */
  readonly role: "live" | "rotated" | "candidate";
  /** The file's directory, with symlinks resolved. */
  readonly folder: string;
}

/** For each path of a dated log, the newest file of the path before it. */
export function previousInSeries(
  listing: readonly Generation[],
): ReadonlyMap<string, Generation | undefined> {
  const oldestFirst = listing.toSorted((a, b) => Number(a.stats.mtimeNs - b.stats.mtimeNs));
  const logs = new Map(oldestFirst.map((file) => [file.logPath, file]));
  const ages = [...logs].map(([path, file]) => ({
    path,
    age: ageOf({ place: { ...file, kind: "moved" }, checkpoint: undefined }),
  }));
  return new Map(
    predecessorsInSeries(ages)
      .entries()
      .map(([path, before]) => [path, logs.get(before)]),
  );
}

/** A file that this agent or another shipper has read. */
interface KnownFile {
  readonly path?: string | undefined;
  readonly ino?: bigint | undefined;
  /** Its real directory, if that is not the directory of its path. */
  readonly folder?: string | undefined;
}

/**
 * The files of one entry. A file that could belong to several logs is listed once. With `includesShared`, a file whose name another entry
 * matches is listed too.
 */
export async function listGenerations(
  context: SourceContext,
  positions: readonly KnownFile[],
  options: Abortable & { readonly includesShared?: boolean },
): Promise<readonly Generation[]> {
  const view = new DirectoryView(context, options);
  const { present, folders } = await new GlobMatcher(context).match(options);
  const files = new Map<string, Generation>();
  const isWanted = (path: string) =>
    !context.isForeign(path) ||
    (options.includesShared === true && !context.matches(path) && context.deps.owners.selects(path));
  const add = (file: NamedFile | undefined, logPath: string, role: Generation["role"]) => {
    if (file === undefined || !isWanted(file.path)) return;
    const key = fileKeyOf(file.stats);
    const known = files.get(key);
    const possibleLogs = (known?.possibleLogs ?? new Set<string>()).add(logPath);
    if (known !== undefined && (known.role !== "candidate" || role === "candidate")) return;
    const folder = dirname(realPathOf(file.path) ?? file.path);
    files.set(key, { ...file, logPath, possibleLogs, context, role, folder });
  };

  // A glob such as `app.log*` also matches rotated files.
  const matched = new Set(present.values().flatMap(({ paths }) => paths));
  const originalOf = (path: string) => activePathsOf(path).findLast((one) => matched.has(one));
  for (const { paths, stats } of present.values()) {
    const path = paths.find((one) => !isCompressedName(one) && originalOf(one) === undefined);
    if (path !== undefined) add({ path, stats }, path, "live");
  }

  // A log may have no live file: it has a date in its name and was compressed, or its writer has not recreated it.
  const logs = new Set(files.values().map(({ logPath }) => logPath));
  const saved = positions.filter(({ path }) => path !== undefined && context.matches(path));
  for (const { path = "" } of saved) logs.add(originalOf(path) ?? path);
  for (const folder of folders)
    for (const { path } of (await view.list(folder)).files.values()) {
      const isExplained = logs.has(path) || originalOf(path) !== undefined;
      const original = isExplained
        ? undefined
        : unambiguousActivePaths(path).find((one) => context.matches(one));
      if (original !== undefined) logs.add(original);
    }

  for (const path of logs)
    for (const match of await view.namedAfter({ path, checkpoints: [], active: undefined }, [])) {
      const isCertain =
        match.name.isDeclared === true ||
        unambiguousActivePaths(match.path).includes(path) ||
        isCertainlyRotated(match.path, { logPath: path }) ||
        isCertainlyRotated(match.path, { logPath: realPathOf(path) ?? path });
      add(view.stat(match), path, isCertain ? "rotated" : "candidate");
    }

  // The inode finds a renamed file under any name.
  for (const { path = "", ino } of saved)
    for (const folder of await view.foldersFor(path, [])) {
      const found = ino === undefined ? undefined : (await view.list(folder)).files.get(ino);
      if (ino === undefined || found === undefined) continue;
      add(view.stat(toListedFile([ino, found])), originalOf(path) ?? path, "candidate");
    }

  // A link such as `today` has pointed to other directories, where the log has its own name.
  for (const [folder, inFolder] of Map.groupBy(saved, (one) => one.folder)) {
    if (folder === undefined) continue;
    const logByName = new Map(inFolder.map(({ path = "" }) => [basename(path), path]));
    for (const listed of (await view.list(folder)).files.entries().map(toListedFile)) {
      const names = [basename(listed.path), ...unambiguousActiveNames(basename(listed.path))];
      const [path] = names.flatMap((name) => logByName.get(name) ?? []);
      if (path !== undefined) add(view.stat(listed), path, "candidate");
    }
  }
  return [...files.values()];
}

/** Part of a generation's content. */
export interface Sample {
  readonly size: number;
  /** The first FINGERPRINT_BYTES. */
  readonly head: Buffer;
  /** The bytes of the requested range. */
  readonly bytes: Buffer;
}

/**
 * An open generation. The content of an archive is its uncompressed content. Methods throw CodedError "EUNREADABLE" if an
 * archive is damaged, and disk errors.
 */
export class OpenGeneration implements Disposable {
  readonly #file: Generation;
  readonly #fd: number;
  readonly #descriptors = new DisposableStack();
  readonly #isArchive: boolean | undefined;

  /**
   * Throws CodedError "EMOVED" if the file was renamed or deleted since it was listed, and "EUNREADABLE" if it may not be
   * opened. By default, the first bytes tell whether it is an archive.
   */
  static open(file: Generation, { isArchive }: { readonly isArchive?: boolean } = {}): OpenGeneration {
    const opened = openAgain(file, file.context.openLimits);
    if (opened.kind === "gone") throw new CodedError("EMOVED", `${file.path} was renamed or deleted`);
    if (opened.kind === "refused") throw new CodedError("EUNREADABLE", opened.problem.message);
    return new OpenGeneration(file, opened.fd, isArchive);
  }

  private constructor(file: Generation, fd: number, isArchive: boolean | undefined) {
    this.#file = file;
    this.#fd = this.#descriptors.adopt(fd, closeSync);
    this.#isArchive = isArchive;
    this.#descriptors.use(file.context.deps.volumes?.hold(file.logPath, () => this[Symbol.dispose]()));
  }

  /** The first `length` bytes, or all of a shorter content. */
  async head(length: number, options: Abortable): Promise<Buffer> {
    if (this.#isPlain()) return bytesAt(this.#fd, 0, length);
    let head = Buffer.alloc(0);
    await this.#eachChunk(options, (chunk) => {
      head = Buffer.concat([head, chunk]);
      return head.length < length;
    });
    return head.subarray(0, length);
  }

  /** Decompresses all of an archive, but keeps only the sample. */
  async sample(
    { from, to }: { readonly from: number; readonly to: number },
    options: Abortable,
  ): Promise<Sample> {
    if (this.#isPlain()) {
      const [head, bytes] = [bytesAt(this.#fd, 0, FINGERPRINT_BYTES), bytesAt(this.#fd, from, to - from)];
      // The file may have been truncated since it was listed.
      return {
        size: from + bytes.length < to ? 0 : Math.max(to, Number(this.#file.stats.size)),
        head,
        bytes,
      };
    }
    const [head, bytes]: [Buffer[], Buffer[]] = [[], []];
    let size = 0;
    await this.#eachChunk(options, (chunk) => {
      if (size < FINGERPRINT_BYTES) head.push(chunk.subarray(0, FINGERPRINT_BYTES - size));
      if (size < to && size + chunk.length > from)
        bytes.push(chunk.subarray(Math.max(0, from - size), to - size));
      size += chunk.length;
      return true;
    });
    return { size, head: Buffer.concat(head), bytes: Buffer.concat(bytes) };
  }

  /** A descriptor of the content, valid until this is disposed. An archive is decompressed into a temporary file. */
  async content(options: Abortable): Promise<{ readonly fd: number; readonly isArchive: boolean }> {
    if (this.#isPlain()) return { fd: this.#fd, isArchive: false };
    const { path, stats, context } = this.#file;
    const { folder } = context.deps.checkpoints;
    const { bavail, bsize } = statfsSync(folder);
    const onSize = (bytes: number) => {
      if (bytes > bavail * bsize * FREE_SPACE_SHARE)
        throw new CodedError("EUNREADABLE", `Cannot decompress ${path}: ${folder} has too little free space`);
    };
    const name = `replay-${randomUUID()}.tmp`;
    const fd = await decompress(this.#fd, { ...options, folder, name, endedAtNs: stats.mtimeNs, onSize });
    if (fd !== undefined && this.#descriptors.disposed) closeSync(fd);
    this.checkOpen();
    if (fd === undefined) throw this.#unreadable();
    return { fd: this.#descriptors.adopt(fd, closeSync), isArchive: true };
  }

  /** Throws CodedError "EMOVED" if the file was closed because its volume is unmounted. A read since then is void. */
  checkOpen(): void {
    if (this.#descriptors.disposed)
      throw new CodedError("EMOVED", `the volume of ${this.#file.path} was unmounted`);
  }

  [Symbol.dispose](): void {
    this.#descriptors.dispose();
  }

  #isPlain(): boolean {
    return !(this.#isArchive ?? isCompressed(this.#fd));
  }

  async #eachChunk(options: Abortable, take: (chunk: Buffer) => boolean): Promise<void> {
    if (!(await eachChunk(this.#fd, options, take))) throw this.#unreadable();
  }

  #unreadable(): CodedError {
    return new CodedError("EUNREADABLE", `Cannot read ${this.#file.path}: it is ${whyUnreadable(this.#fd)}`);
  }
}

/**
 * Frames a chunk in runs of about `linesMax` lines, until the rest needs more bytes. `run` calls the pipeline. Each output is
 * valid until the next one.
 */
export async function* frameChunk(
  chunk: Omit<PipelineInput, "starts" | "ends">,
  { pipeline, linesMax }: { readonly pipeline: LinePipeline; readonly linesMax: number },
  run: (input: PipelineInput) => PipelineOutput | Promise<PipelineOutput> = (input) => pipeline.run(input),
): AsyncGenerator<PipelineOutput> {
  const lines = Math.max(pipeline.capacityMin, linesMax);
  let input = { ...chunk, starts: new Uint32Array(lines), ends: new Uint32Array(lines) };
  while (input.from < input.end) {
    const output = await run(input);
    if (output.spans.to === input.base + input.from) return;
    input = { ...input, from: output.spans.to - input.base, position: output.position };
    yield output;
  }
}

import { basename, dirname, join, parse, resolve } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { compileGlob, escapeGlob } from "../../../../base/patterns/glob.ts";
import {
  changingPartOf,
  type GenerationName,
  isCompressedName,
  isDate,
  keysOfLog,
  parseRotatedName,
  parseUnmarkedName,
} from "../../../../base/patterns/rotated-names.ts";
import {
  type Checkpoint,
  type FileIdentity,
  identityOf,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import { findFiles } from "../discovery/glob-walk.ts";
import { type FolderInodes, foldersOf, SUBFOLDERS_MAX } from "../fs/directory-cache.ts";
import { statOf } from "../fs/stat.ts";
import { fileKeyOf, type NamedFile } from "../fs/times.ts";
import type { SourceContext } from "../task/context.ts";
import { isClearlyOf } from "./classify.ts";
import type { PathFacts } from "./findings.ts";

/** A file whose name may be that of a log's stream. */
export interface Namesake {
  readonly path: string;
  readonly identity: FileIdentity;
  readonly name: GenerationName;
}

interface Names {
  readonly all: ReadonlySet<string>;
  /** By the name of the log that they may belong to, or by the gap in that name. */
  readonly byLog: ReadonlyMap<string, readonly Namesake[]>;
  readonly compressed: readonly Omit<Namesake, "name">[];
  /** The keys that `byLog` would have for the names that went during the listing. */
  readonly logsOfVanished: ReadonlySet<string>;
}

/** All tasks share the listing of a folder, and so this index of it. Entries and files then cost their sum, not their product. */
const indexes = new WeakMap<FolderInodes, Names>();
/** The same by {@link changingPartOf}. Few folders need it. */
const formIndexes = new WeakMap<FolderInodes, ReadonlyMap<string, readonly Omit<Namesake, "name">[]>>();

/** The folders as one search sees them. Each is listed once. */
export class FolderView {
  readonly #context: SourceContext;
  readonly #listings = new Map<string, FolderInodes>();

  /** By absolute pattern: the files that the entry's `rotated` glob matches. */
  readonly #declared = new Map<string, readonly string[]>();
  readonly #options: Abortable;

  constructor(context: SourceContext, options: Abortable) {
    this.#context = context;
    this.#options = options;
  }

  /** Returns the folders that may have rotated files of a path: its folder, the direct subfolders, and the folders of its records. */
  async foldersFor(path: string, records: readonly Checkpoint[]): Promise<ReadonlySet<string>> {
    const { folders } = await this.list(dirname(path));
    return new Set([
      dirname(path),
      ...records.flatMap(foldersOf),
      ...folders.slice(0, SUBFOLDERS_MAX),
      ...(await this.#declaredFor(path)).map(dirname),
    ]);
  }

  /** Finds a file of a checkpoint under its present name. `moving`: it was there a moment ago. `unknown`: a folder can't be read. */
  async locate(
    checkpoint: Checkpoint,
    identity: Omit<FileIdentity, "dev"> = checkpoint,
  ): Promise<NamedFile | "gone" | "moving" | "unknown"> {
    let isComplete = true;
    for (const folder of await this.foldersFor(checkpoint.path, [checkpoint])) {
      const listing = await this.list(folder);
      const file = listing.files.get(identity.ino);
      if (file?.birthtimeNs === identity.birthtimeNs)
        return this.stat({ path: file.path, identity }) ?? "moving";
      // A folder below, such as `lost+found`, may never be readable.
      isComplete &&= listing.isComplete || !foldersOf(checkpoint).includes(folder);
    }
    return isComplete ? "gone" : "unknown";
  }

  /** Undefined: the file has lost this name since its folder was listed. */
  stat({
    path,
    identity,
  }: {
    readonly path: string;
    readonly identity: Omit<FileIdentity, "dev">;
  }): NamedFile | undefined {
    const stats = statOf(path);
    if (stats !== undefined && stableKeyOf(stats) === stableKeyOf(identity)) return { path, stats };
    this.#context.deps.scans.folders.forget(dirname(path));
    return undefined;
  }

  /** The files that are named like generations of the log at `path`, each once. */
  async namesakes({ path, records, live }: PathFacts): Promise<readonly Namesake[]> {
    const declared = (await this.#declaredFor(path)).flatMap((one) => this.#asDeclared(one, path) ?? []);
    const found = [...declared, ...(await this.#namedAfter(path, keysOfLog(path), records))];
    const target = this.#context.deps.scans.mounts.linkTarget(path);
    if (target !== undefined) {
      // The target may be rotated itself. Or the link is switched from `app.6.log` to `app.7.log`.
      const mayBeSwitched =
        records.length === 0
          ? path === this.#context.entry.path
          : records.some(({ ino }) => ino !== live?.place.stats.ino);
      const names = mayBeSwitched ? parseRotatedName(target) : [];
      const switched = (names.find(({ mark }) => isDate(mark)) ?? names[0])?.gap ?? [];
      found.push(...(await this.#namedAfter(target, [basename(target), switched].flat(), records)));
    }
    return [...Map.groupBy(found, ({ identity }) => fileKeyOf(identity)).values()].flatMap((same) =>
      same.slice(0, 1),
    );
  }

  /** Did a name of one of its generations go while its folder was listed? That file may be under a name that the listing lacks. */
  async mayMissNamesake({ path, records }: PathFacts): Promise<boolean> {
    for (const folder of await this.foldersFor(path, records)) {
      const { logsOfVanished } = await this.names(folder);
      if (logsOfVanished.size > 0 && keysOfLog(path).some((key) => logsOfVanished.has(key))) return true;
    }
    return false;
  }

  async names(folder: string): Promise<Names> {
    const listing = await this.list(folder);
    const names =
      indexes.get(listing) ?? (await indexNames(listing, new TimeSlice(this.#context.deps.clock)));
    indexes.set(listing, names);
    return names;
  }

  async withForm(folder: string, form: string): Promise<readonly Omit<Namesake, "name">[]> {
    const listing = await this.list(folder);
    const files = listing.files
      .entries()
      .map(([ino, { path, dev, birthtimeNs }]) => ({ path, identity: { dev, ino, birthtimeNs } }));
    const byForm = formIndexes.get(listing) ?? Map.groupBy(files, ({ path }) => changingPartOf(path).form);
    formIndexes.set(listing, byForm);
    return byForm.get(form) ?? [];
  }

  async #declaredFor(logPath: string): Promise<readonly string[]> {
    const { entry, deps } = this.#context;
    if (entry.rotated === undefined) return [];
    const pattern = resolve(escapeGlob(dirname(logPath)), entry.rotated);
    const paths =
      this.#declared.get(pattern) ??
      (await findFiles(compileGlob(pattern), { signal: this.#options.signal, mounts: deps.scans.mounts }))
        .paths;
    this.#declared.set(pattern, paths);
    return paths;
  }

  /** If the entry can match several logs in a directory, a file belongs to the one with the longest name that it contains. */
  #asDeclared(path: string, logPath: string): Namesake | undefined {
    const { entry, deps } = this.#context;
    const isOnlyLog = basename(entry.path) === basename(logPath);
    const isRival = ({ path: other }: Checkpoint) =>
      other !== path &&
      dirname(other) === dirname(logPath) &&
      other.length > logPath.length &&
      hasStem(path, other);
    const isOwn =
      isOnlyLog || (hasStem(path, logPath) && ![...deps.checkpoints.ofEntry(entry.path)].some(isRival));
    const stats = isOwn && path !== logPath ? statOf(path) : undefined;
    if (stats?.isFile() !== true) return undefined;
    const name = {
      before: basename(logPath),
      mark: "old",
      gap: "*",
      form: "*",
      isAppended: true,
      isDeclared: true,
    };
    return { path, identity: identityOf(stats), name };
  }

  async #namedAfter(
    log: string,
    keys: readonly string[],
    records: readonly Checkpoint[],
  ): Promise<Namesake[]> {
    const found: Namesake[][] = [];
    for (const folder of await this.foldersFor(log, records)) {
      const { all, byLog } = await this.names(folder);
      // Another folder may have its own log of this name.
      const isOfOther = ({ before }: GenerationName) =>
        folder !== dirname(log) &&
        (all.has(before) || all.has(basename(log)) || this.#context.isForeign(join(folder, before)));
      found.push(
        keys
          .flatMap((key) => byLog.get(key) ?? [])
          .filter((one) => one.path !== log && !isOfOther(one.name) && !isOfSibling(one, { log, all })),
      );
    }
    return found.flat();
  }

  async list(folder: string): Promise<FolderInodes> {
    const listing = this.#listings.get(folder) ?? (await this.#context.deps.scans.folders.list(folder));
    this.#listings.set(folder, listing);
    return listing;
  }
}

/** `app2-20261121.log` belongs to `app2.log` if that is there, and not to `app.log`. `all` has the names in the file's folder. */
function isOfSibling(
  { path, name }: Namesake,
  { log, all }: { readonly log: string; readonly all: ReadonlySet<string> },
): boolean {
  return parseRotatedName(path).some(
    ({ before }) =>
      before.length > name.before.length &&
      before !== basename(log) &&
      all.has(before) &&
      !isClearlyOf(before, { logPath: log }),
  );
}

async function indexNames({ files, vanished = [] }: FolderInodes, slice: TimeSlice): Promise<Names> {
  const all = new Set<string>();
  const byLog = new Map<string, Namesake[]>();
  const compressed: Omit<Namesake, "name">[] = [];
  for (const [ino, { path: first, otherPaths = [], dev, birthtimeNs }] of files) {
    if (slice.isOver) await slice.yieldTurn();
    const identity = { dev, ino, birthtimeNs };
    if (isCompressedName(first)) compressed.push({ path: first, identity });
    for (const path of [first, ...otherPaths]) {
      all.add(basename(path));
      for (const name of [...parseRotatedName(path), ...parseUnmarkedName(path)]) {
        const namesake = { path, identity, name };
        for (const key of new Set([name.before, name.gap])) {
          const namesakes = byLog.get(key);
          if (namesakes === undefined) byLog.set(key, [namesake]);
          else namesakes.push(namesake);
        }
      }
    }
  }
  const logsOfVanished = new Set(
    vanished.flatMap((path) => parseRotatedName(path)).flatMap(({ before, gap }) => [before, gap]),
  );
  return { all, byLog, compressed, logsOfVanished };
}

/** Is the log's name without its extension a whole word of the file's name? */
export function hasStem(path: string, logPath: string): boolean {
  const words = (name: string) => ` ${name.replace(/[^\p{L}\p{N}]+/gu, " ")} `;
  return words(basename(path)).includes(words(parse(logPath).name));
}

import { dirname } from "node:path";
import { Slice } from "../../../base/async/slice.ts";
import { clearPathsBefore, isCompressedName } from "../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { isCompressed } from "../../inputs/file/compressed/unpack.ts";
import { SourceContext } from "../../inputs/file/context/source-context.ts";
import type { EntryBeginning, TailDeps } from "../../inputs/file/context/tail-deps.ts";
import { Glance } from "../../inputs/file/disk/glance.ts";
import { type OpenedFile, peek } from "../../inputs/file/disk/open-file.ts";
import { isAtItsPath } from "../../inputs/file/disk/stat-of.ts";
import { firstLook, lastLineStart } from "../../inputs/file/identity/mint-record.ts";
import { writtenSize } from "../../inputs/file/identity/written-end.ts";
import { neverAtPathMs } from "../../inputs/file/lanes/gap.ts";
import { PatternFiles } from "../../inputs/file/matching/pattern-files.ts";
import { topicOfFile } from "../../pipeline/rules/file-texts.ts";
import { isIgnoredByAge } from "../../pipeline/rules/ignored-by-age.ts";
import type { NotedFile, StoredBeginning } from "./beginnings-file.ts";

/**
 * The files of a new entry at the time when it was applied. The entry counts from then, however long the brokers take to answer.
 * Only the topic knows whether the entry is really new, so nothing of this reaches the checkpoints before the merge.
 */
export class Beginning implements EntryBeginning {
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
    // The task reports the obstacles at its first scan.
    const context = new SourceContext(entry, { ...deps, logger: deps.logger.child({}, { level: "silent" }) });
    await deps.scans.run(async () => {
      const { present } = await new PatternFiles(context).match(options);
      const slice = new Slice(deps.clock);
      for (const [key, { paths }] of present) {
        stored.keys.push(key);
        const [path] = paths;
        const noted =
          path === undefined || isCompressedName(path)
            ? undefined
            : peek(path, context.openLimits, (file) => noteFile(path, file, context));
        if (noted !== undefined) stored.files.push(noted);
        if (slice.isOver) await slice.giveTurn(options);
      }
    }, options);
    return new Beginning(stored);
  }

  /** Call this after the merge, if the entry is still new. The first scan may find other contents than these, or other files. */
  enter(entry: FileEntry, { checkpoints, claims }: Pick<TailDeps, "checkpoints" | "claims">): void {
    const knownPaths = new Set([...checkpoints.recordsOf(entry.path)].map(({ path }) => path));
    for (const { folder, ...fields } of this.stored.files) {
      const { path } = fields;
      if (checkpoints.find(fields).length > 0 || claims.ownerOf(path) !== entry.path) continue;
      // The first scan tells whether a file with a rotated name is a log by itself.
      const isLeftToScan = clearPathsBefore(path).length > 0 && isAtItsPath(fields);
      if (entry.from === "beginning" && (knownPaths.has(path) || isLeftToScan)) continue;
      const topic = topicOfFile(entry, path);
      const record = checkpoints.mint({ ...fields, foundAtMs: fields.seenAtMs, entry: entry.path, topic });
      checkpoints.foundIn(record, folder);
      // Other files may have been at the path between the known ones and this one.
      if (knownPaths.has(path))
        checkpoints.note(record, { kind: "gap opened", sinceMs: neverAtPathMs(record) });
    }
  }
}

/** Undefined: the first scan would make no record of this file. */
function noteFile(
  path: string,
  { fd, stats, path: realPath }: OpenedFile,
  { entry, deps }: SourceContext,
): NotedFile | undefined {
  const glance = new Glance(fd, stats);
  const nowMs = deps.clock.wallMs();
  const isTooOld = isIgnoredByAge(entry, { mtimeMs: glance.mtimeMs, nowMs, isKnown: false });
  if (isCompressed(glance) || (isTooOld && entry.from === "beginning")) return undefined;
  const offset = entry.from === "end" ? lastLineStart(glance, writtenSize(glance, glance.size)) : 0;
  const look = firstLook({ path, glance, identity: stats }, { offset, nowMs });
  return { ...look, writtenAtMs: Math.ceil(glance.mtimeMs), folder: dirname(realPath) };
}

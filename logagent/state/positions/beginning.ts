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
import type { FileSnapshot, StoredBeginning } from "./beginnings-file.ts";

/**
 * A snapshot of a new entry's files, taken when the entry is applied, so that its start point does not depend on how
 * long the brokers take to respond. Only the positions topic can confirm that the entry is new, so the snapshot enters
 * the checkpoints after the merge.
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
    // Silent, because the task reports the same problems at its first scan.
    const context = new SourceContext(entry, { ...deps, logger: deps.logger.child({}, { level: "silent" }) });
    await deps.scans.run(async () => {
      const { present } = await new PatternFiles(context).match(options);
      const slice = new Slice(deps.clock);
      for (const [key, { paths }] of present) {
        stored.keys.push(key);
        const [path] = paths;
        const snapshot =
          path === undefined || isCompressedName(path)
            ? undefined
            : peek(path, context.openLimits, (file) => snapshotFile(path, file, context));
        if (snapshot !== undefined) stored.files.push(snapshot);
        if (slice.isOver) await slice.giveTurn(options);
      }
    }, options);
    return new Beginning(stored);
  }

  /** Creates the checkpoints. Call this after the merge, if the entry is still new. The files may have changed since. */
  enter(entry: FileEntry, { checkpoints, claims }: Pick<TailDeps, "checkpoints" | "claims">): void {
    const knownPaths = new Set([...checkpoints.ofEntry(entry.path)].map(({ path }) => path));
    for (const { folder, ...fields } of this.stored.files) {
      const { path } = fields;
      if (checkpoints.find(fields).length > 0 || claims.ownerOf(path) !== entry.path) continue;
      // The first scan decides whether a file with a rotated name is a log of its own.
      const isLeftToScan = clearPathsBefore(path).length > 0 && isAtItsPath(fields);
      if (entry.from === "beginning" && (knownPaths.has(path) || isLeftToScan)) continue;
      const topic = topicOfFile(entry, path);
      const checkpoint = checkpoints.create({
        ...fields,
        foundAtMs: fields.seenAtMs,
        entry: entry.path,
        topic,
      });
      checkpoints.setFolder(checkpoint, folder);
      // Other files may have been at the path between the known ones and this one.
      if (knownPaths.has(path))
        checkpoints.apply(checkpoint, { kind: "gap opened", sinceMs: neverAtPathMs(checkpoint) });
    }
  }
}

/** Undefined if the first scan would not create a checkpoint for this file. */
function snapshotFile(
  path: string,
  { fd, stats, path: realPath }: OpenedFile,
  { entry, deps }: SourceContext,
): FileSnapshot | undefined {
  const glance = new Glance(fd, stats);
  const nowMs = deps.clock.wallMs();
  const isTooOld = isIgnoredByAge(entry, { mtimeMs: glance.mtimeMs, nowMs, isKnown: false });
  if (isCompressed(glance) || (isTooOld && entry.from === "beginning")) return undefined;
  const offset = entry.from === "end" ? lastLineStart(glance, writtenSize(glance, glance.size)) : 0;
  const initial = firstLook({ path, glance, identity: stats }, { offset, nowMs });
  return { ...initial, writtenAtMs: Math.ceil(glance.mtimeMs), folder: dirname(realPath) };
}

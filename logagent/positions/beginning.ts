import { dirname } from "node:path";
import { isCompressedName } from "../../base/generation-name.ts";
import { Slice } from "../../base/slice.ts";
import type { FileEntry } from "../../conf/collect-config.ts";
import type { CheckpointRecord } from "../checkpoint/record.ts";
import { topicOfFile } from "../rules/file-texts.ts";
import { isIgnoredByAge } from "../rules/ignored-by-age.ts";
import { isCompressed } from "../source/compressed/unpack.ts";
import { SourceContext } from "../source/context/source-context.ts";
import type { EntryBeginning, TailDeps } from "../source/context/tail-deps.ts";
import { Glance } from "../source/disk/glance.ts";
import { type OpenedFile, peek } from "../source/disk/open-file.ts";
import { isAtItsPath } from "../source/disk/stat-of.ts";
import { firstLook, lastLineStart } from "../source/identity/mint-record.ts";
import { writtenSize } from "../source/identity/written-end.ts";
import { neverAtPathMs } from "../source/lanes/gap.ts";
import { PatternFiles } from "../source/matching/pattern-files.ts";

/** A file as the first look saw it. */
interface Noted {
  readonly fields: Omit<CheckpointRecord, "id" | "account" | "entry" | "topic">;
  readonly folder: string;
}

/**
 * The files of a new entry at the time when it was applied. The entry counts from then, however long the brokers take to answer.
 * Only the topic knows whether the entry is really new, so nothing of this reaches the checkpoints before the merge.
 */
export class Beginning implements EntryBeginning {
  readonly atMs: number;
  readonly keys = new Set<string>();
  readonly #noted: Noted[] = [];

  private constructor(atMs: number) {
    this.atMs = atMs;
  }

  /** Rejects with the signal's reason. */
  static async take(
    entry: FileEntry,
    deps: TailDeps,
    options: { readonly signal: AbortSignal },
  ): Promise<Beginning> {
    const beginning = new Beginning(deps.clock.wallMs());
    // The task reports the obstacles at its first scan.
    const context = new SourceContext(entry, { ...deps, logger: deps.logger.child({}, { level: "silent" }) });
    await deps.scans.run(async () => {
      const { present } = await new PatternFiles(context).match(options);
      const slice = new Slice(deps.clock);
      for (const [key, { paths }] of present) {
        beginning.keys.add(key);
        const [path] = paths;
        if (path !== undefined && !isCompressedName(path))
          peek(path, context.openLimits, (file) => beginning.#note(path, file, context));
        if (slice.isOver) await slice.giveTurn(options);
      }
    }, options);
    return beginning;
  }

  /** Call this after the merge, if the entry is still new. It makes the records that the first scan could no longer make. */
  enter(entry: FileEntry, { checkpoints, claims }: Pick<TailDeps, "checkpoints" | "claims">): void {
    const knownPaths = new Set([...checkpoints.recordsOf(entry.path)].map(({ path }) => path));
    for (const { fields, folder } of this.#noted) {
      const { path } = fields;
      if (checkpoints.find(fields).length > 0 || claims.ownerOf(path) !== entry.path) continue;
      if (entry.from === "beginning" && (knownPaths.has(path) || isAtItsPath(fields))) continue;
      const record = checkpoints.mint({ ...fields, entry: entry.path, topic: topicOfFile(entry, path) });
      checkpoints.foundIn(record, folder);
      // Other files may have been at the path between the known ones and this one.
      if (knownPaths.has(path))
        checkpoints.note(record, { kind: "gap opened", sinceMs: neverAtPathMs(record) });
    }
  }

  #note(path: string, { fd, stats, path: realPath }: OpenedFile, { entry, deps }: SourceContext): void {
    const glance = new Glance(fd, stats);
    const nowMs = deps.clock.wallMs();
    const isTooOld = isIgnoredByAge(entry, { mtimeMs: glance.mtimeMs, nowMs, isKnown: false });
    if (isCompressed(glance) || (isTooOld && entry.from === "beginning")) return;
    const offset = entry.from === "end" ? lastLineStart(glance, writtenSize(glance, glance.size)) : 0;
    const look = firstLook({ path, glance, identity: stats }, { offset, nowMs });
    this.#noted.push({
      fields: { ...look, foundAtMs: nowMs, writtenAtMs: glance.mtimeMs },
      folder: dirname(realPath),
    });
  }
}

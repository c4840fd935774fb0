import { basename, dirname, join } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import {
  changingPartOf,
  isCompressedName,
  isDate,
  unambiguousLivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { statOf } from "../fs/stat.ts";
import { endedNs, fileKeyOf, KERNEL_TICK_MS, msOf, type NamedFile, NS_PER_MS } from "../fs/times.ts";
import { isBornSince, lastAtPathMs, wasAtPath } from "../stream/blind-window.ts";
import type { Relatives } from "./candidates.ts";
import { ROTATION_TAKES_NS, type Verdict, wasRenamed } from "./classify.ts";
import { hasStem } from "./directory-view.ts";
import type { IsInGap, PathFacts, Relative } from "./findings.ts";
import { NEW } from "./origins.ts";

/** A search evaluates at most this many new files per directory. */
const NEW_FILES_MAX = 1_000;
/** A rename and the creation of the next file belong to one rotation if they are this close. */
const ROTATION_MS = Number(ROTATION_TAKES_NS / NS_PER_MS);

/** After the clock was set back, files created this recently are candidates. */
const CLOCK_CHANGE_MS = 3_600_000;

const MAY_HAVE_BEEN_AT_PATH: Verdict = {
  kind: "unclear",
  why: "its name is not recognized, but its timestamps fit a rotation that the agent did not see",
};

/** A file that was at the path. Times are milliseconds since the Unix epoch. */
interface Tenure {
  readonly bornMs: number;
  /** It left the path between these two times. */
  readonly leftAfterMs: number;
  readonly leftByMs: number;
  /** The file may have been created long before `bornMs`. */
  readonly isArchive?: boolean;
}

/**
 * Finds evidence of rotated files that no name rule has recognized. The known files of a path follow each other closely.
 * Where they do not, another file may have been there, so a possible loss is reported. Without creation times, the evidence
 * is weaker, and only a file that has the log's name in its own counts.
 */
export class MissedFiles {
  readonly #relatives: Relatives;
  readonly #options: { readonly searchedAtMs: number; readonly isFirst: boolean };
  readonly #found: ReadonlyMap<string, readonly Relative[]>;
  readonly #newFiles = new Map<string, readonly NamedFile[]>();

  /** Create it after all other searches. */
  constructor(relatives: Relatives, options: { readonly searchedAtMs: number; readonly isFirst: boolean }) {
    this.#relatives = relatives;
    this.#options = options;
    this.#found = Map.groupBy(relatives.parts.findings.relatives, ({ logPath }) => logPath);
  }

  async find(facts: PathFacts, isInGap: IsInGap): Promise<void> {
    const { findings, view, context } = this.#relatives.parts;
    const { path, records, live } = facts;
    // A log that was truncated, and then got its old lines again and more, looks like one with a backup.
    const mayRepeat = ({ origin, stats }: Relative) =>
      origin.kind === "being made" &&
      origin.isOfLive === true &&
      live !== undefined &&
      live.place.stats.mtimeNs >= endedNs(stats);
    const repeated = (this.#found.get(path) ?? []).filter((file) => isInGap(file) && mayRepeat(file));
    if (repeated.length > 0 && live?.checkpoint !== undefined && !findings.unsurePaths.has(path))
      findings.missed.set(live.checkpoint, []);

    const last = records
      .filter((one) => wasAtPath(one) && stableKeyOf(one) !== (live && stableKeyOf(live.place.stats)))
      .reduce<Checkpoint | undefined>((a, b) => (a && lastAtPathMs(a) > lastAtPathMs(b) ? a : b), undefined);
    if (last === undefined || findings.unsurePaths.has(path)) return;
    const hasBirths = last.birthtimeNs !== 0n;
    const tenures = this.#tenures(facts);
    const target = context.deps.scans.mounts.linkTarget(path);
    const nowMs = context.deps.clock.wallMs();
    const fits = (file: NamedFile) => {
      // After the clock was set back, times before and after the change can't be compared.
      if (lastAtPathMs(last) > nowMs)
        return isBornSince(file, nowMs - CLOCK_CHANGE_MS) && hasStem(file.path, path);
      if (!isInGap(file)) return false;
      if (live !== undefined && isCopyOfEmptied(file, live.place)) return true;
      if (target !== undefined && dirname(file.path) !== dirname(target)) return false;
      const options = { ...this.#options, isLinked: target !== undefined };
      return hasBirths
        ? fitsBetween(file, tenures, options)
        : isAfter(file, last) && hasStem(file.path, path);
    };
    const files: NamedFile[] = [];
    for (const folder of new Set([...(await view.foldersFor(path, records)), dirname(target ?? path)]))
      for (const file of await this.#newFilesIn(folder))
        if (fits(file) && !this.#isOfOtherLog(file.path, path, target)) files.push(file);

    const unreported = files.filter((file) => !records.some(({ unclear }) => unclear?.includes(file.path)));
    for (const file of unreported)
      findings.relatives.push({ ...file, logPath: path, origin: NEW, verdict: MAY_HAVE_BEEN_AT_PATH });
    // A running agent sees for itself that a path has no file.
    const isVacant =
      hasBirths &&
      this.#options.isFirst &&
      files.length === 0 &&
      hasVacancy(tenures, this.#options.searchedAtMs);
    // The loss record of a missing file already covers what came after it.
    const isCovered = !isDone(last) && this.#relatives.origins.orphansAt(path).includes(last);
    if ((unreported.length > 0 || isVacant) && !isCovered)
      findings.missed.set(
        last,
        unreported.map((file) => file.path),
      );
  }

  /** Whether a file has the name of another log, or is another log's dated file beside the target of a symlink. */
  #isOfOtherLog(path: string, logPath: string, target: string | undefined): boolean {
    const namesake = join(dirname(logPath), basename(uncompressedPath(path)));
    if (namesake !== logPath && this.#relatives.parts.paths.has(namesake)) return true;
    const { mark, form } = changingPartOf(path);
    return target !== undefined && isDate(mark) && form !== changingPartOf(target).form;
  }

  /** The files that are known to have been at a path, oldest first. */
  #tenures({ path, records, live }: PathFacts): readonly Tenure[] {
    const { places } = this.#relatives.parts;
    const tenures = records.flatMap((checkpoint): Tenure[] => {
      const place = places.get(checkpoint);
      if (place?.kind === "live" || !wasAtPath(checkpoint))
        return place?.kind === "moved" || place?.kind === "compressed" ? [tenureOf(place)] : [];
      const stats = place?.kind === "open" ? unlessSystemError(() => statOpenFile(place.fd)) : undefined;
      const file = place?.kind === "moved" ? place : stats && { path, stats };
      if (file !== undefined) return [tenureOf(file)];
      const leftAfterMs = Math.max(
        lastAtPathMs(checkpoint),
        (checkpoint.writtenAtMs ?? 0) + KERNEL_TICK_MS + 1,
      );
      return [{ bornMs: msOf(checkpoint.birthtimeNs), leftAfterMs, leftByMs: Number.POSITIVE_INFINITY }];
    });
    for (const file of this.#found.get(path) ?? [])
      if (file.verdict?.kind === "generation") tenures.push(tenureOf(file));
    const forever = Number.POSITIVE_INFINITY;
    if (live !== undefined)
      tenures.push({ bornMs: msOf(live.place.stats.birthtimeNs), leftAfterMs: forever, leftByMs: forever });
    return tenures.sort((a, b) => a.bornMs - b.bornMs || a.leftByMs - b.leftByMs);
  }

  /** The files created since the last search that belong to no known log. */
  async #newFilesIn(folder: string): Promise<readonly NamedFile[]> {
    const known = this.#newFiles.get(folder);
    if (known !== undefined) return known;
    const relatives = this.#relatives;
    const { view, context, findings } = relatives.parts;
    const [{ searchedAtMs }, nowMs] = [this.#options, context.deps.clock.wallMs()];
    const sinceMs = searchedAtMs > nowMs ? nowMs - CLOCK_CHANGE_MS : searchedAtMs;
    const isOfOtherLog = (path: string) =>
      unambiguousLivePaths(path).some(
        (log) => statOf(log) !== undefined && !this.#found.get(log)?.some((one) => one.path === path),
      );
    const files = (await view.list(folder)).files
      .entries()
      .filter(([, { birthtimeNs }]) => birthtimeNs === 0n || msOf(birthtimeNs) >= sinceMs)
      .map(([ino, { path, dev, birthtimeNs }]) => ({ path, identity: { dev, ino, birthtimeNs } }))
      .filter((file) => !relatives.isKnown(file) && !findings.scanResults.has(fileKeyOf(file.identity)))
      .filter(({ path }) => !context.isForeign(path) && !isOfOtherLog(path))
      .take(NEW_FILES_MAX)
      .flatMap((file) => [view.stat(file) ?? []].flat())
      .filter(({ stats }) => stats.size > 0n)
      .toArray();
    this.#newFiles.set(folder, files);
    return files;
  }
}

/** An archive is created after the rotation, and usually keeps the time of the last write. */
function tenureOf({ path, stats }: NamedFile): Tenure {
  const [bornMs, writtenMs, changedMs] = [msOf(stats.birthtimeNs), msOf(stats.mtimeNs), msOf(stats.ctimeNs)];
  if (isCompressedName(path))
    return { bornMs: Math.min(writtenMs, bornMs), leftAfterMs: writtenMs, leftByMs: bornMs, isArchive: true };
  // A write after the rename has overwritten the time of the rename.
  return { bornMs, leftAfterMs: wasRenamed(stats) ? changedMs : bornMs, leftByMs: changedMs };
}

/** Whether a file was created after one known file had left the path, and was renamed before the next was created. */
function fitsBetween(
  { path, stats }: NamedFile,
  tenures: readonly Tenure[],
  { isFirst, isLinked }: { readonly isFirst: boolean; readonly isLinked: boolean },
): boolean {
  const isArchive = isCompressedName(path);
  const startMs = msOf(isArchive ? stats.mtimeNs : stats.birthtimeNs);
  const endMs = msOf(isArchive ? stats.mtimeNs : stats.ctimeNs);
  // Within one kernel tick, the order of creation is unknown.
  const nextAt = tenures.findIndex(({ bornMs }, at) => at > 0 && bornMs >= startMs);
  const [before, next] = nextAt === -1 ? [tenures.at(-1)] : [tenures[nextAt - 1], tenures[nextAt]];
  if (before === undefined || before.bornMs > startMs) return false;
  // The targets of a symlink keep their names.
  if (isLinked) return next !== undefined && endMs <= next.bornMs + ROTATION_MS;
  if (startMs < before.leftAfterMs - KERNEL_TICK_MS) return false;
  const isRotated = isArchive || wasRenamed(stats);
  if (next === undefined) return isRotated && (isFirst || startMs - before.leftAfterMs <= ROTATION_MS);
  return endMs <= next.bornMs + KERNEL_TICK_MS && (isRotated || endMs >= next.bornMs - KERNEL_TICK_MS);
}

/** Whether the active file is empty, and was truncated right after this file was written. */
function isCopyOfEmptied({ stats }: NamedFile, { stats: live }: NamedFile): boolean {
  const sinceNs = live.mtimeNs - stats.mtimeNs;
  const isEmptied = live.size === 0n && live.birthtimeNs !== 0n && live.mtimeNs > live.birthtimeNs;
  return isEmptied && stats.birthtimeNs >= live.birthtimeNs && sinceNs >= 0n && sinceNs <= ROTATION_TAKES_NS;
}

/** Whether a file was written after a stream, and has been renamed or compressed. */
function isAfter({ path, stats }: NamedFile, { writtenAtMs = 0 }: Checkpoint): boolean {
  return msOf(stats.mtimeNs) > writtenAtMs && (isCompressedName(path) || wasRenamed(stats));
}

/** Whether, at some time since `sinceMs`, the path had no known file for longer than a rotation takes. */
function hasVacancy(tenures: readonly Tenure[], sinceMs: number): boolean {
  let coveredToMs = sinceMs;
  for (const { bornMs, leftByMs, isArchive } of tenures) {
    if (isArchive !== true && bornMs - coveredToMs > ROTATION_MS) return true;
    coveredToMs = Math.max(coveredToMs, leftByMs);
  }
  return false;
}

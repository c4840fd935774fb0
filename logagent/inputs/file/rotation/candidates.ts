import { basename, dirname, join } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import {
  type GenerationName,
  isCompressedName,
  parseRotatedName,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import {
  type Checkpoint,
  hasEndedInPlace,
  isDetached,
  isDistinct,
  isDone,
  isUnreadCompressed,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import { contentOf, holdsBefore } from "../fs/hash.ts";
import { type OpenLimits, peek } from "../fs/open.ts";
import { statOf } from "../fs/stat.ts";
import { bornNs, fileKeyOf, hasTimeOf, msOf, type NamedFile } from "../fs/times.ts";
import { byAge, wasRotatedBefore } from "../stream/age.ts";
import { isBornSince, lastAtPathMs, wasAtPath } from "../stream/blind-window.ts";
import { continues } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import { judgeSuspects, mayBeStranger, type PlacedName, type Verdict } from "./classify.ts";
import type { FolderView, Namesake } from "./directory-view.ts";
import {
  type Findings,
  type IsInGap,
  mayReuseInode,
  type PathFacts,
  type Relative,
  type ScanResult,
} from "./findings.ts";
import type { Whereabouts } from "./match-copy.ts";
import { BACKUP, CHANGING, COPY_WAIT_MS, NEW, type Origin, Origins, repeatsLiveFile } from "./origins.ts";
import { isWrittenAgain } from "./quick-search.ts";

const NO_BIRTH: Verdict = {
  kind: "unclear",
  why: "the file system has no creation times, so this compressed file may already have been shipped",
};

interface Parts {
  readonly findings: Findings;
  readonly view: FolderView;
  readonly places: ReadonlyMap<Checkpoint, Whereabouts>;
  readonly paths: ReadonlyMap<string, PathFacts>;
  readonly context: SourceContext;
}

/** The names of a path's known generations, and the unknown files that are named like them, the oldest first. */
interface Namesakes {
  readonly known: Named[];
  readonly unknown: readonly Found[];
}

/** The facts about a file before the search reads it. `older` has the new files that came before it. */
interface Clues {
  readonly mayBeNew: boolean;
  readonly hasRival: boolean;
  readonly older: readonly Found[];
  readonly known: readonly Named[];
}

/** One search among the files that have no checkpoint. It adds its results to `findings.relatives`. */
export class Relatives {
  readonly parts: Parts;
  readonly origins: Origins;
  /** By {@link stableKeyOf}: the files that a checkpoint names as its copy, or that this search has explained. */
  readonly #explained: Set<string>;

  constructor(parts: Parts, options: { readonly signal: AbortSignal }) {
    this.parts = parts;
    this.origins = new Origins(parts.context, parts.places, options);
    this.#explained = new Set([...parts.places.keys()].flatMap(({ packedAs }) => packedAs ?? []));
  }

  /** Finds and judges the files that are named like generations of a path. */
  async findNamedAfter(facts: PathFacts, isInGap: IsInGap): Promise<void> {
    await this.judgeUnknown(facts, isInGap, await this.#namesakesOf(facts));
  }

  /** Finds the origin of each unknown file, and judges the new ones. */
  async judgeUnknown(facts: PathFacts, isInGap: IsInGap, namesakes: Namesakes): Promise<void> {
    const { path: logPath, live } = facts;
    const { known, unknown } = namesakes;
    const hasComeRound =
      live?.checkpoint !== undefined && hasEndedInPlace(live.checkpoint) && this.#countsOn(facts);
    // Its copies can be told apart only when its checkpoint has been cut.
    const isTruncated = unknown.length > 0 && !hasComeRound && this.#isTruncatedUnnoticed(facts);
    const found: (Found & { readonly origin: Origin })[] = [];
    const beside = [...known, ...unknown].filter(({ path }) => dirname(path) === dirname(logPath));
    const hasRival = unknown.some((file) => isCompressedName(file.path) && isInGap(file));
    const blanks = this.origins.orphansAt(logPath).filter(({ seen }) => seen === 0);
    for (const file of unknown) {
      const mayBeNew = this.#mayBeNew(file, blanks, isInGap);
      const origin: Origin = isTruncated
        ? CHANGING
        : await this.#originOf(file, facts, { mayBeNew, hasRival, older: found, known });
      if (origin.kind === "copy") known.push(file);
      if (mayBeNew && (origin.kind === "new" || origin.kind === "unreadable"))
        found.push({ ...file, origin });
      else this.add({ ...file, logPath, origin, verdict: undefined });
    }
    const countsOn = found.length > 0 && this.#countsOn(facts);
    const verdicts = judgeFound(found, { ...facts, known, beside, countsOn }, this.parts);
    for (const [at, file] of found.entries()) this.add({ ...file, logPath, verdict: verdicts[at] });
    if (known.length === 0 && found.length === unknown.length) this.#noteOverrun(facts, verdicts);
    // `copytruncate` may have taken its second step since the check above.
    if (unknown.length > 0 && !hasComeRound && this.#isTruncatedUnnoticed(facts))
      this.parts.findings.unsurePaths.add(logPath);
    this.#noteUnsure(facts, unknown);
  }

  /** Call this if all rotated files of a path are new. Rotation may then have deleted new ones too. */
  #noteOverrun({ path, records }: PathFacts, verdicts: readonly Verdict[]): void {
    const { findings, places } = this.parts;
    const isShippedAndGone = (checkpoint: Checkpoint) =>
      isDone(checkpoint) && places.get(checkpoint)?.kind === "gone";
    if (verdicts.some(({ kind }) => kind === "generation") && records.some(isShippedAndGone))
      findings.overrunPaths.add(path);
  }

  /** A rotation during the search makes the logPath unsure. Its unknown files must then not begin lanes under their rotated names. */
  #noteUnsure(facts: PathFacts, unknown: readonly Found[]): void {
    const { unsurePaths } = this.parts.findings;
    const isAffected = unknown.length + this.origins.orphansAt(facts.path).length > 0;
    if (isAffected && this.#wasRotatedMeanwhile(facts)) unsurePaths.add(facts.path);
    if (unsurePaths.has(facts.path)) for (const { path } of unknown) unsurePaths.add(path);
  }

  async #namesakesOf(facts: PathFacts): Promise<Namesakes> {
    const { findings, view } = this.parts;
    const { path, records } = facts;
    const wasCut = this.origins.orphansAt(path).some(({ cutBy }) => cutBy !== undefined);
    const own = new Set(
      records.flatMap((checkpoint) => [
        isDetached(checkpoint) ? undefined : stableKeyOf(checkpoint),
        checkpoint.packedAs,
      ]),
    );
    const hasMovedOn = this.#hasMovedOn(path);
    const known: Named[] = [];
    const unknown: Found[] = [];
    if (await view.mayMissNamesake(facts)) findings.unsurePaths.add(path);
    for (const namesake of await view.namesakes(facts)) {
      const { identity, name } = namesake;
      const match = findings.scanResults.get(fileKeyOf(identity));
      // A link of the entry leads to it, so it is the live file of that link's log.
      if (
        match?.place.kind === "live" &&
        match.logPath !== namesake.path &&
        (match.logPath === path ||
          this.parts.context.deps.scans.mounts.linkTarget(match.logPath) !== undefined)
      )
        continue;
      if (hasMovedOn && name.mark !== "" && this.parts.context.matches(uncompressedPath(namesake.path)))
        continue;
      if (isCompressedName(namesake.path)) findings.archivedPaths.add(path);
      if (name.mark !== "" && own.has(stableKeyOf(identity))) known.push(namesake);
      if (this.isKnown(namesake) && !(wasCut && this.#isCopiedOver(match))) continue;
      // `app.log.1.gz` belongs to `app.log`, also if the pattern has once found `app.log.1` as a log by itself.
      if (name.mark === "" && this.isGenerationName(path)) continue;
      const file = view.stat(namesake);
      if (file === undefined) findings.unsurePaths.add(path);
      else unknown.push({ ...file, name });
    }
    return { known, unknown: unknown.sort(byAge) };
  }

  async #originOf(
    file: Found,
    { path: logPath, live }: PathFacts,
    { mayBeNew, hasRival, older, known }: Clues,
  ): Promise<Origin> {
    const orphans = this.origins.orphansAt(logPath);
    const isPacked = isCompressedName(file.path);
    const mustRead = isPacked
      ? mayBeNew || hasRival || orphans.length > 0
      : orphans.some((checkpoint) => this.origins.mayHavePlainCopy(checkpoint));
    const origin = mustRead
      ? await this.origins.of({
          ...file,
          logPath,
          mayBeNew,
          hasRival,
          isLiveKnown: live?.checkpoint !== undefined,
          isLiveRewritten: live?.isRewritten,
          isDoubtful: isDoubtful(file, { path: logPath, known }),
          bornAfterNs: older.findLast((other) => wasRotatedBefore(other, file))?.stats.birthtimeNs ?? 0n,
        })
      : NEW;
    // Once it can be read, it may turn out to be the copy of a truncated stream.
    if (origin.kind === "unreadable" && !isPacked) return { ...origin, mayBeCopy: true };
    if (origin.kind !== "new" || live?.checkpoint === undefined) return origin;
    // It may be made of the file that was live when the scan began.
    if (isPacked) return mustRead && this.#wasRotatedMeanwhile({ path: logPath, live }) ? CHANGING : origin;
    const { findings, context } = this.parts;
    const isFresh =
      context.deps.clock.wallMs() - msOf(file.name.isAppended ? file.stats.ctimeNs : bornNs(file.stats)) <
      COPY_WAIT_MS;
    const mayWait = findings.scanResults.has(fileKeyOf(file.stats)) ? isFresh : mayBeNew;
    return mayWait && repeatsLiveFile(file, { ...live.place, isRewritten: live.isRewritten }, context)
      ? BACKUP
      : origin;
  }

  /** `blanks` are the records of files that are gone, and that were empty when they were last seen. A compressed file may be made of one. */
  #mayBeNew(file: NamedFile, blanks: readonly Checkpoint[], isInGap: IsInGap): boolean {
    const { context } = this.parts;
    if (context.isForeign(file.path)) return false;
    const mayBeOf = (blank: Checkpoint) =>
      isBornSince(file, lastAtPathMs(blank)) || hasTimeOf(file.stats, blank);
    return (
      isInGap(file) ||
      (isCompressedName(file.path) && blanks.some(mayBeOf)) ||
      context.deps.checkpoints.find(file.stats).some(isUnreadCompressed)
    );
  }

  /** A copy is made before its file is truncated. So a first number that was written later is no copy, and neither is a known log. */
  #countsOn({ path, live }: PathFacts): boolean {
    const first = this.parts.paths.get(`${path}.1`)?.live;
    if (first === undefined || live === undefined) return false;
    if (first.checkpoint !== undefined) return true;
    // The truncation may be still to come, or may have come during the scan.
    if (repeatsLiveFile(first.place, live.place, this.parts.context)) return false;
    return first.place.stats.mtimeNs > (statOf(path) ?? live.place.stats).mtimeNs;
  }

  /** Whether a file of the path no longer has its stream. It may have been rotated or deleted since its truncation. */
  #isTruncatedUnnoticed({ records, live }: PathFacts): boolean {
    const { places, context } = this.parts;
    const located = records.map((checkpoint) => ({ checkpoint, place: places.get(checkpoint) }));
    return [...located.filter(({ place }) => place?.kind !== "live"), live].some((one) => {
      const { checkpoint, place } = one ?? {};
      if (checkpoint === undefined || place === undefined || checkpoint.cutBy !== undefined) return false;
      const isIntact = ({ fd }: { readonly fd: number }) => continues(checkpoint, contentOf(fd));
      if (one === live && "stats" in place) return peek(place, context.openLimits, isIntact) === false;
      if (isDone(checkpoint)) return false;
      if (place.kind === "open") return unlessSystemError(() => isIntact(place)) === false;
      return place.kind === "moved" && peek(place, context.openLimits, isIntact) === false;
    });
  }

  /** Has another file come to the path since the pattern was matched? */
  #wasRotatedMeanwhile({ path, live }: Omit<PathFacts, "records">): boolean {
    const now = statOf(path);
    if (now?.isFile() !== true) return live !== undefined;
    return live === undefined
      ? !this.parts.findings.scanResults.has(fileKeyOf(now))
      : live.key !== fileKeyOf(now);
  }

  isGenerationName(path: string): boolean {
    const logs = parseRotatedName(path).map(({ before }) => join(dirname(path), before));
    return logs.some((log) => this.parts.paths.has(log) && !this.#hasMovedOn(log));
  }

  /** Has the writer left a path for good, and begun `PATH.1`? Then the further numbers are live files too. */
  #hasMovedOn(path: string): boolean {
    const [{ live, records = [] } = {}, next] = [
      this.parts.paths.get(path),
      this.parts.paths.get(`${path}.1`),
    ];
    const isLater = ({ birthtimeNs }: Checkpoint) => records.every((own) => own.birthtimeNs < birthtimeNs);
    return live === undefined && next?.records.filter(wasAtPath).some(isLater) === true;
  }

  /** `cp app.log app.log.1` writes into the file of the last copy. Without births a copy may also get the number of a file that is gone. */
  #isCopiedOver(scanResult: ScanResult | undefined): boolean {
    const { checkpoint, place } = scanResult ?? {};
    if (checkpoint === undefined || place?.kind !== "moved") return false;
    if (this.parts.places.get(checkpoint)?.kind !== "moved") return false;
    if (isWrittenAgain(checkpoint, place.stats)) return true;
    if (checkpoint.birthtimeNs !== 0n) return false;
    return !isDistinct(checkpoint) || beginsLike(place, checkpoint, this.parts.context.openLimits) === false;
  }

  isKnown({ path, identity }: Omit<Namesake, "name">): boolean {
    const needsPacked = mayReuseInode(path, identity);
    const isItsRecord = (checkpoint: Checkpoint) =>
      !isUnreadCompressed(checkpoint) &&
      (!needsPacked || checkpoint.isPacked === true || checkpoint.path === path);
    return (
      this.#explained.has(stableKeyOf(identity)) ||
      this.parts.context.deps.checkpoints.find(identity).some(isItsRecord)
    );
  }

  add(relative: Relative): void {
    const { origin, verdict, logPath, stats } = relative;
    if (origin.kind === "changing") this.parts.findings.unsurePaths.add(logPath);
    const isUntraceable =
      verdict?.kind === "generation" && stats.birthtimeNs === 0n && isCompressedName(relative.path);
    if (origin.kind !== "new" || (verdict?.kind === "generation" && !isUntraceable))
      this.#explained.add(stableKeyOf(stats));
    this.parts.findings.relatives.push(isUntraceable ? { ...relative, verdict: NO_BIRTH } : relative);
  }
}

export type Named = Omit<Namesake, "identity">;
export type Found = NamedFile & Named;

/** The log that suspects are judged for, and the names that they are compared with. See `LogFacts`. */
interface Log extends PathFacts {
  readonly known: readonly Named[];
  readonly beside: readonly Named[];
  readonly countsOn: boolean;
}

/** Collects the facts that evidence.ts needs, and returns its verdict for each file. */
function judgeFound(
  found: readonly (Found & { readonly origin: Origin })[],
  { path: logPath, live, known, beside, countsOn }: Log,
  { findings: { scanResults }, context }: { readonly findings: Findings; readonly context: SourceContext },
): readonly Verdict[] {
  const suspects = found.map((file) => ({
    ...file,
    name: placedName(file, logPath),
    isMatched: scanResults.get(fileKeyOf(file.stats))?.isMatched === true,
    isCompressed: isCompressedName(file.path),
    beginsAlike: file.origin.kind === "new" && file.origin.beginsAlike === true,
    isNoCopyOfLive:
      live?.checkpoint !== undefined &&
      isNoCopyOfLive(
        file,
        { ...live.checkpoint, fingerprint: live.formerHead ?? live.checkpoint.fingerprint },
        context,
      ),
  }));
  return judgeSuspects(suspects, {
    knownNames: known.map((file) => placedName(file, logPath)),
    besideNames: beside.map(({ path, name }) => ({ ...name, isCompressed: isCompressedName(path) })),
    liveBornNs: live?.place.stats.birthtimeNs || undefined,
    isLiveKnown: live?.checkpoint !== undefined,
    countsOn,
  });
}

/** Do name and place leave open whether a file belongs to the log? */
function isDoubtful(file: Named, { path: logPath, known }: Pick<Log, "path" | "known">): boolean {
  return mayBeStranger(
    { name: placedName(file, logPath), isCompressed: isCompressedName(file.path) },
    known.map((other) => placedName(other, logPath)),
  );
}

function isNoCopyOfLive(file: NamedFile, checkpoint: Checkpoint, { openLimits }: SourceContext): boolean {
  const { leftAtMs } = checkpoint;
  if (leftAtMs !== undefined || isCompressedName(file.path) || !isBornSince(file, lastAtPathMs(checkpoint)))
    return false;
  return beginsLike(file, checkpoint, openLimits) === false;
}

/** Does a plain file have the first bytes of a checkpoint? Undefined: it can't be read. */
export function beginsLike(
  file: NamedFile,
  { fingerprint }: Checkpoint,
  limits: OpenLimits,
): boolean | undefined {
  return peek(file, limits, ({ fd }) => holdsBefore(fd, fingerprint, fingerprint.length));
}

/** A name that no rule foresees, but that a known generation of the log at `logPath` has taught. */
export function learnedName(
  logPath: string,
  { mark, form }: Pick<GenerationName, "mark" | "form">,
): GenerationName {
  return { before: basename(logPath), mark, gap: form, form, isAppended: false };
}

function placedName({ path, name }: Named, logPath: string): PlacedName {
  const folder = dirname(path);
  return { ...name, below: dirname(folder) === dirname(logPath) ? basename(folder) : undefined };
}

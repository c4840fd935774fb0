import { dirname, join } from "node:path";
import {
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
import { hasTimeOf } from "../compressed/packed-times.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Whereabouts } from "../copies/made-of.ts";
import { BEING_MADE, CHANGING, NEW, type Origin, Origins } from "../copies/origins.ts";
import { COPY_WAIT_MS, repeatsLiveFile } from "../copies/repeats-live.ts";
import { bornNs } from "../disk/file-stamp.ts";
import { msOf } from "../disk/kernel-tick.ts";
import { peek } from "../disk/open-file.ts";
import { statOf } from "../disk/stat-of.ts";
import { holdsKnown } from "../identity/file-hash.ts";
import { isWrittenAgain } from "../identity/may-have-copy.ts";
import { byAge, wasRotatedBefore } from "../lanes/age.ts";
import type { Verdict } from "../lanes/evidence.ts";
import { isBornSince, lastAtPathMs, wasAtPath } from "../lanes/gap.ts";
import { fileKeyOf, type NamedFile, type ScanResult } from "../lanes/scan-result.ts";
import type { Findings, IsInGap, PathFacts, Relative } from "./findings.ts";
import type { FolderView, Namesake } from "./folder-view.ts";
import { mayReuseInode } from "./known-files.ts";
import { beginsLike, type Found, isDoubtful, judgeFound, type Named } from "./suspects.ts";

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

/** One search among the files that have no record. It adds its results to `findings.relatives`. */
export class Relatives {
  readonly parts: Parts;
  readonly origins: Origins;
  /** By {@link stableKeyOf}: the files that a record names as its copy, or that this search has explained. */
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
    const { path: lane, live } = facts;
    const { known, unknown } = namesakes;
    const hasComeRound = live?.record !== undefined && hasEndedInPlace(live.record) && this.#countsOn(facts);
    // Its copies can be told apart only when its record has been cut.
    const isTruncated = unknown.length > 0 && !hasComeRound && this.#isTruncatedUnnoticed(facts);
    const found: (Found & { readonly origin: Origin })[] = [];
    const beside = [...known, ...unknown].filter(({ path }) => dirname(path) === dirname(lane));
    const hasRival = unknown.some((file) => isCompressedName(file.path) && isInGap(file));
    const blanks = this.origins.orphansAt(lane).filter(({ seen }) => seen === 0);
    for (const file of unknown) {
      const mayBeNew = this.#mayBeNew(file, blanks, isInGap);
      const origin: Origin = isTruncated
        ? CHANGING
        : await this.#originOf(file, facts, { mayBeNew, hasRival, older: found, known });
      if (origin.kind === "copy") known.push(file);
      if (mayBeNew && (origin.kind === "new" || origin.kind === "unreadable"))
        found.push({ ...file, origin });
      else this.add({ ...file, lane, origin, verdict: undefined });
    }
    const countsOn = found.length > 0 && this.#countsOn(facts);
    const verdicts = judgeFound(found, { ...facts, known, beside, countsOn }, this.parts);
    for (const [at, file] of found.entries()) this.add({ ...file, lane, verdict: verdicts[at] });
    if (known.length === 0 && found.length === unknown.length) this.#noteOverrun(facts, verdicts);
    // `copytruncate` may have taken its second step since the check above.
    if (unknown.length > 0 && !hasComeRound && this.#isTruncatedUnnoticed(facts))
      this.parts.findings.unsureLanes.add(lane);
    this.#noteUnsure(facts, unknown);
  }

  /** Call this if all rotated files of a path are new. Rotation may then have deleted new ones too. */
  #noteOverrun({ path, records }: PathFacts, verdicts: readonly Verdict[]): void {
    const { findings, places } = this.parts;
    const isShippedAndGone = (record: Checkpoint) => isDone(record) && places.get(record)?.kind === "gone";
    if (verdicts.some(({ kind }) => kind === "generation") && records.some(isShippedAndGone))
      findings.overrunLanes.add(path);
  }

  /** A rotation during the search makes the lane unsure. Its unknown files must then not begin lanes under their rotated names. */
  #noteUnsure(facts: PathFacts, unknown: readonly Found[]): void {
    const { unsureLanes } = this.parts.findings;
    const isAffected = unknown.length + this.origins.orphansAt(facts.path).length > 0;
    if (isAffected && this.#wasRotatedMeanwhile(facts)) unsureLanes.add(facts.path);
    if (unsureLanes.has(facts.path)) for (const { path } of unknown) unsureLanes.add(path);
  }

  async #namesakesOf(facts: PathFacts): Promise<Namesakes> {
    const { findings, view } = this.parts;
    const { path, records } = facts;
    const wasCut = this.origins.orphansAt(path).some(({ cutBy }) => cutBy !== undefined);
    const own = new Set(
      records.flatMap((record) => [isDetached(record) ? undefined : stableKeyOf(record), record.packedAs]),
    );
    const hasMovedOn = this.#hasMovedOn(path);
    const known: Named[] = [];
    const unknown: Found[] = [];
    if (await view.mayMissNamesake(facts)) findings.unsureLanes.add(path);
    for (const namesake of await view.namesakes(facts)) {
      const { identity, name } = namesake;
      const match = findings.scanResults.get(fileKeyOf(identity));
      // A link of the entry leads to it, so it is the live file of that link's log.
      if (
        match?.place.kind === "live" &&
        match.lane !== namesake.path &&
        (match.lane === path || this.parts.context.deps.scans.mounts.linkTarget(match.lane) !== undefined)
      )
        continue;
      if (hasMovedOn && name.mark !== "" && this.parts.context.matches(uncompressedPath(namesake.path)))
        continue;
      if (isCompressedName(namesake.path)) findings.packedLanes.add(path);
      if (name.mark !== "" && own.has(stableKeyOf(identity))) known.push(namesake);
      if (this.isKnown(namesake) && !(wasCut && this.#isCopiedOver(match))) continue;
      // `app.log.1.gz` belongs to `app.log`, also if the pattern has once found `app.log.1` as a log by itself.
      if (name.mark === "" && this.isGenerationName(path)) continue;
      const file = view.stat(namesake);
      if (file === undefined) findings.unsureLanes.add(path);
      else unknown.push({ ...file, name });
    }
    return { known, unknown: unknown.sort(byAge) };
  }

  async #originOf(
    file: Found,
    { path: lane, live }: PathFacts,
    { mayBeNew, hasRival, older, known }: Clues,
  ): Promise<Origin> {
    const orphans = this.origins.orphansAt(lane);
    const isPacked = isCompressedName(file.path);
    const mustRead = isPacked
      ? mayBeNew || hasRival || orphans.length > 0
      : orphans.some((record) => this.origins.mayHavePlainCopy(record));
    const origin = mustRead
      ? await this.origins.of({
          ...file,
          lane,
          mayBeNew,
          hasRival,
          isLiveKnown: live?.record !== undefined,
          isDoubtful: isDoubtful(file, { path: lane, known }),
          bornAfterNs: older.findLast((other) => wasRotatedBefore(other, file))?.stats.birthtimeNs ?? 0n,
        })
      : NEW;
    if (origin.kind !== "new" || live?.record === undefined) return origin;
    // It may be made of the file that was live when the scan began.
    if (isPacked) return mustRead && this.#wasRotatedMeanwhile({ path: lane, live }) ? CHANGING : origin;
    const { findings, context } = this.parts;
    const isFresh =
      context.deps.clock.wallMs() - msOf(file.name.isAppended ? file.stats.ctimeNs : bornNs(file.stats)) <
      COPY_WAIT_MS;
    const mayWait = findings.scanResults.has(fileKeyOf(file.stats)) ? isFresh : mayBeNew;
    return mayWait && repeatsLiveFile(file, live.place, context) ? BEING_MADE : origin;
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
    if (first.record !== undefined) return true;
    // The truncation may be still to come, or may have come during the scan.
    if (repeatsLiveFile(first.place, live.place, this.parts.context)) return false;
    return first.place.stats.mtimeNs > (statOf(path) ?? live.place.stats).mtimeNs;
  }

  #isTruncatedUnnoticed({ live }: PathFacts): boolean {
    const { record, place } = live ?? {};
    if (record === undefined || place === undefined) return false;
    return peek(place, this.parts.context.openLimits, ({ fd }) => holdsKnown(fd, record)) === false;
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
    const { record, place } = scanResult ?? {};
    if (record === undefined || place?.kind !== "moved") return false;
    if (this.parts.places.get(record)?.kind !== "moved") return false;
    if (isWrittenAgain(record, place.stats)) return true;
    if (record.birthtimeNs !== 0n) return false;
    return !isDistinct(record) || beginsLike(place, record, this.parts.context.openLimits) === false;
  }

  isKnown({ path, identity }: Omit<Namesake, "name">): boolean {
    const needsPacked = mayReuseInode(path, identity);
    const isItsRecord = (record: Checkpoint) =>
      !isUnreadCompressed(record) && (!needsPacked || record.isPacked === true || record.path === path);
    return (
      this.#explained.has(stableKeyOf(identity)) ||
      this.parts.context.deps.checkpoints.find(identity).some(isItsRecord)
    );
  }

  add(relative: Relative): void {
    const { origin, verdict, lane, stats } = relative;
    if (origin.kind === "changing") this.parts.findings.unsureLanes.add(lane);
    if (origin.kind !== "new" || verdict?.kind === "generation") this.#explained.add(stableKeyOf(stats));
    const isUntraceable =
      verdict?.kind === "generation" && stats.birthtimeNs === 0n && isCompressedName(relative.path);
    this.parts.findings.relatives.push(isUntraceable ? { ...relative, verdict: NO_BIRTH } : relative);
  }
}

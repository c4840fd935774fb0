import { basename, dirname, join, parse } from "node:path";
import {
  changingPartOf,
  isCompressedName,
  isDate,
  isNamedAfter,
  isOnlyDate,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { NEW } from "../copies/origins.ts";
import { presentPath } from "../disk/open-file.ts";
import { byAge } from "../lanes/age.ts";
import { type Verdict, wasRenamed } from "../lanes/evidence.ts";
import { isBornSince } from "../lanes/gap.ts";
import type { NamedFile } from "../lanes/scan-result.ts";
import type { IsInGap, PathFacts } from "./findings.ts";
import { WAS_LIVE } from "./other-names.ts";
import type { Relatives } from "./relatives.ts";
import { beginsLike, learnedName, type Named } from "./suspects.ts";

const NOT_MOVED: Verdict = { kind: "unclear", why: "created in its directory, not moved there" };

/** Unknown files of one form that were born since the last search, the oldest first. */
interface NewFiles {
  readonly all: readonly NamedFile[];
  readonly byMark: ReadonlyMap<string, readonly NamedFile[]>;
  /** The forms of the paths for which they were tried as files of other logs. */
  readonly triedFor: Set<string>;
}

/**
 * Learns names from known generations. A log may be rotated to a name that no rule foresees: `latest.log` to `2026-11-21-1.log.gz`, or
 * `app.log` to `2026-11-21/app.log`. A new file whose name differs from that one only in its date or number is a suspect too.
 */
export class AlikeNames {
  readonly #relatives: Relatives;
  readonly #searchedAtMs: number;
  /** By lane: the copies that this search has found. */
  readonly #copies: ReadonlyMap<string, readonly { readonly path: string }[]>;
  /** By folder and form. Thousands of logs may ask for the same. */
  readonly #newFiles = new Map<string, NewFiles>();

  /** Make it after the search for copies. */
  constructor(relatives: Relatives, searchedAtMs: number) {
    this.#relatives = relatives;
    this.#searchedAtMs = searchedAtMs;
    this.#copies = Map.groupBy(relatives.parts.findings.relatives, ({ origin }) =>
      origin.kind === "copy" ? origin.record.path : "",
    );
  }

  async find(facts: PathFacts, isInGap: IsInGap): Promise<void> {
    const { path: lane } = facts;
    for (const [example = ""] of Map.groupBy(this.#examplesOf(facts), formOfPath).values()) {
      const files = await this.#newFilesLike(example, lane);
      const mark = keptMark(example, lane);
      const own = (mark === undefined ? files.all : (files.byMark.get(mark) ?? []))
        .filter((file) => this.#isUnknown(file))
        .map((file) => ({ ...file, ...named(file.path, lane) }));
      if (own.length > 0)
        await this.#relatives.judgeUnknown(facts, isInGap, { known: [named(example, lane)], unknown: own });
      if (mark !== undefined) await this.#findOfOtherLanes(files, lane);
    }
  }

  /** `gc.log.1.current` went to `gc.log.1`. So `gc.log.2` was `gc.log.2.current`, if the entry matches that path and no file is there. */
  async #findOfOtherLanes({ all, triedFor }: NewFiles, taughtBy: string): Promise<void> {
    if (triedFor.has(formOfPath(taughtBy))) return;
    triedFor.add(formOfPath(taughtBy));
    const relatives = this.#relatives;
    const { context, paths } = relatives.parts;
    for (const file of all) {
      const lane = withMark(taughtBy, changingPartOf(file.path).mark);
      const isFree =
        context.matches(lane) && paths.get(lane)?.live === undefined && !relatives.isGenerationName(lane);
      if (!isFree || !this.#isUnknown(file) || context.isForeign(file.path)) continue;
      if (isCompressedName(file.path)) {
        const origin = await relatives.origins.of({ ...file, lane, mayBeNew: true, isDoubtful: false });
        relatives.add({ ...file, lane, origin, verdict: WAS_LIVE });
      } else if (this.#isCopy(file, lane)) continue;
      else if (wasRenamed(file.stats) || dirname(file.path) === dirname(lane))
        relatives.add({ ...file, lane, origin: NEW, verdict: WAS_LIVE });
      else relatives.add({ ...file, lane: taughtBy, origin: NEW, verdict: NOT_MOVED });
    }
  }

  /** Does a plain file begin like a content that the lane has had? */
  #isCopy(file: NamedFile, lane: string): boolean {
    const { context, paths } = this.#relatives.parts;
    return (paths.get(lane)?.records ?? []).some(
      (record) => record.fingerprint.length > 0 && beginsLike(file, record, context.openLimits) === true,
    );
  }

  #isUnknown({ path, stats }: NamedFile): boolean {
    return !this.#relatives.isKnown({ path, identity: stats });
  }

  /** The paths of known generations that are not named after the log. */
  #examplesOf({ path: lane, records }: PathFacts): readonly string[] {
    const { places, context } = this.#relatives.parts;
    const paths = records.flatMap((record) => {
      const place = places.get(record);
      if (place?.kind === "open") return presentPath(place.fd) ?? [];
      return place?.kind === "moved" || place?.kind === "compressed" ? place.path : [];
    });
    const examples = [...paths, ...(this.#copies.get(lane) ?? []).map(({ path }) => path)].filter(
      (path) =>
        uncompressedPath(path) !== lane &&
        !isNamedAfter(path, { log: lane }) &&
        [dirname(path), dirname(dirname(path))].includes(dirname(lane)),
    );
    // The target of a link has had its name from the start.
    return examples.length > 0 && context.deps.scans.mounts.linkTarget(lane) !== undefined ? [] : examples;
  }

  /** One dated folder stands for all of them. */
  async #newFilesLike(example: string, lane: string): Promise<NewFiles> {
    const known = this.#newFiles.get(formOfPath(example));
    if (known !== undefined) return known;
    const { view } = this.#relatives.parts;
    const isDated = (folder: string) => folder !== dirname(lane) && isOnlyDate(basename(folder));
    const folders = isDated(dirname(example))
      ? [...(await view.foldersFor(lane, []))].filter(isDated)
      : [dirname(example)];
    const { form } = changingPartOf(example);
    const all = (await Promise.all(folders.map((folder) => view.withForm(folder, form))))
      .flat()
      .flatMap((one) => (this.#relatives.isKnown(one) ? [] : (view.stat(one) ?? [])))
      .filter((file) => isBornSince(file, this.#searchedAtMs))
      .sort(byAge);
    const byMark = Map.groupBy(all, ({ path }) => changingPartOf(path).mark);
    const files = { all, byMark, triedFor: new Set<string>() };
    this.#newFiles.set(formOfPath(example), files);
    return files;
  }
}

function formOfPath(path: string): string {
  return join(dirname(path), changingPartOf(path).form);
}

/** The mark of a generation's name, if that is the date or number of the log's own name. Another mark then means another log. */
function keptMark(example: string, lane: string): string | undefined {
  const { mark } = changingPartOf(example);
  const isKept =
    mark !== "" && mark === changingPartOf(lane).mark && !hasStem(withMark(example, `${mark}0`), lane);
  return isKept ? mark : undefined;
}

function withMark(path: string, mark: string): string {
  const old = changingPartOf(path).mark;
  const at = path.lastIndexOf(old);
  return path.slice(0, at) + mark + path.slice(at + old.length);
}

/** A number counts as a mark only behind the log's own name. `2.bak` may be any program's file, and gets a note. */
function named(path: string, lane: string): Named {
  const { mark: inName, form } = changingPartOf(path);
  const inFolder = dirname(path) === dirname(lane) ? "" : basename(dirname(path));
  const mark = [inName, inFolder].find(isDate) ?? (hasStem(path, lane) ? inName : "");
  return { path, name: learnedName(lane, { mark, form }) };
}

/** Is the log's name without its extension a whole word of the file's name? */
function hasStem(path: string, lane: string): boolean {
  const words = (name: string) => ` ${name.replace(/[^\p{L}\p{N}]+/gu, " ")} `;
  return words(basename(path)).includes(words(parse(lane).name));
}

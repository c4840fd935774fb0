import { basename, dirname, join, parse } from "node:path";
import { changingPartOf, isDate, isNamedAfter, uncompressedPath } from "../../../base/generation-name.ts";
import { presentPath } from "../disk/open-file.ts";
import { byAge } from "../lanes/age.ts";
import { isBornSince } from "../lanes/gap.ts";
import type { NamedFile } from "../lanes/sighting.ts";
import type { PathFacts } from "./findings.ts";
import { addIfWasLive } from "./other-names.ts";
import type { Relatives } from "./relatives.ts";
import type { Named } from "./suspects.ts";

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
  readonly #newFiles = new Map<string, readonly NamedFile[]>();

  /** Make it after the search for copies. */
  constructor(relatives: Relatives, searchedAtMs: number) {
    this.#relatives = relatives;
    this.#searchedAtMs = searchedAtMs;
    this.#copies = Map.groupBy(relatives.parts.findings.relatives, ({ origin }) =>
      origin.kind === "copy" ? origin.record.path : "",
    );
  }

  async find(facts: PathFacts, isInGap: (file: NamedFile) => boolean): Promise<void> {
    const { path: lane } = facts;
    const examples = Map.groupBy(this.#examplesOf(facts), (path) =>
      join(dirname(path), changingPartOf(path).form),
    );
    for (const [example = ""] of examples.values()) {
      const unknown = await this.#newFilesLike(example, lane);
      const { mark } = changingPartOf(lane);
      const keepsMark = mark !== "" && changingPartOf(example).mark === mark;
      const isOwn = ({ path }: NamedFile) => hasStem(path, lane) || !(keepsMark || hasStem(example, lane));
      const own = unknown.filter(isOwn).map((file) => ({ ...file, ...named(file.path, lane) }));
      if (own.length > 0)
        await this.#relatives.explain(facts, isInGap, { known: [named(example, lane)], unknown: own });
      // `gc.log.1.current` went to `gc.log.1`. So `gc.log.2` may have been `gc.log.2.current`.
      for (const file of keepsMark ? unknown.filter((one) => !isOwn(one)) : [])
        await addIfWasLive(file, withMark(lane, changingPartOf(file.path).mark), this.#relatives);
    }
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

  /** The unknown files that were born since the last search, the oldest first. One dated folder stands for all of them. */
  async #newFilesLike(example: string, lane: string): Promise<readonly NamedFile[]> {
    const { view } = this.#relatives.parts;
    const { form } = changingPartOf(example);
    const key = join(dirname(example), form);
    let files = this.#newFiles.get(key);
    if (files === undefined) {
      const isDated = (folder: string) => folder !== dirname(lane) && isDate(basename(folder));
      const folders = isDated(dirname(example))
        ? [...(await view.foldersFor(lane, []))].filter(isDated)
        : [dirname(example)];
      const alike = await Promise.all(folders.map((folder) => view.withForm(folder, form)));
      files = alike
        .flat()
        .flatMap((one) => (this.#relatives.isKnown(one) ? [] : (view.stat(one) ?? [])))
        .filter((file) => isBornSince(file, this.#searchedAtMs))
        .sort(byAge);
      this.#newFiles.set(key, files);
    }
    return files.filter(({ path, stats }) => !this.#relatives.isKnown({ path, identity: stats }));
  }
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
  return { path, name: { before: basename(lane), mark, gap: form, form, isAppended: false } };
}

/** Is the log's name without its extension a whole word of the file's name? */
function hasStem(path: string, lane: string): boolean {
  const words = (name: string) => ` ${name.replace(/[^\p{L}\p{N}]+/gu, " ")} `;
  return words(basename(path)).includes(words(parse(lane).name));
}

import { basename, dirname, resolve } from "node:path";
import { compileGlob, type Glob, GlobError, matchesAny, mayMatchIn } from "../../../../base/patterns/glob.ts";
import {
  activePathsAbove,
  activePathsOf,
  isCompressedName,
  pathsBeforeBackup,
  possibleFormerPaths,
  unambiguousActivePaths,
} from "../../../../base/patterns/rotated-names.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { type ExcludedPaths, excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import { ENTRIES_MAX } from "../../../../conf/collect/parse-config.ts";
import { POD_VOLUMES_FOLDER, readsVolumes, withLinkedPaths } from "../../../../conf/collect/pod-volumes.ts";
import { DEFAULT_SINK, shipsTo } from "../../../../conf/collect/sink-names.ts";
import { APPLIED_ENTRIES_MAX } from "../../../state/checkpoints/applied-entries.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { FileLinks } from "./file-links.ts";
import { FolderAliases } from "./folder-aliases.ts";
import type { AliasGroup } from "./known-links.ts";
import { PatternIndex } from "./pattern-index.ts";

interface Owner {
  readonly path: string;
  /** The entry's index in the config. */
  readonly place: number;
  readonly globs: readonly Glob[];
  /** The `rotated` glob, for any directory that `path` matches. */
  readonly rotated: readonly Glob[];
  readonly excludePaths: readonly string[];
  /** Undefined: no path is excluded. */
  readonly excluded: ExcludedPaths | undefined;
  /** The entry ships only to other sinks. */
  readonly isElsewhere: boolean;
  readonly config: OwnerConfig;
}

/** The fields that decide which files an entry owns, and the rules that its logs keep under other names. */
export type OwnerConfig = Pick<FileEntry, "path"> &
  Partial<
    Pick<
      FileEntry,
      "excludePaths" | "rotated" | "archives" | "sinks" | "kubernetes" | "followSymlinks" | "redact"
    >
  >;

/** Whether an entry selects the pod whose volume has this path. Undefined if the pod is unknown. */
type SelectsPod = (entry: OwnerConfig, path: string) => boolean | undefined;

/** The owner of a file that every matching entry excludes, or whose entry ships elsewhere. No real entry has this path. */
export const EXCLUDED = "left out";

/** The cache of compiled patterns fits all current entries and the remembered ones of earlier configs. It is cleared when full. */
const PATTERNS_MAX = ENTRIES_MAX + APPLIED_ENTRIES_MAX;
/** The size of the cache of owners by path. It is cleared when it is full or the order changes. */
const OWNER_CACHE_MAX = 200_000;
/** Each of thousands of tasks asks for the entries of other sinks at each of its searches. */
const UNSCANNED_EVERY_MS = 5_000;

/**
 * Decides which entry ships a path: the first one in the config that matches it and does not exclude it. An entry is
 * identified by its `path`, which is unique within a config. Entries of other sinks count too: a file that an earlier
 * entry redacts must not reach another cluster through a later catch-all entry. So does an earlier entry that matches
 * the file through a directory symlink, or within its sink through any symlink.
 */
export class PathOwners {
  readonly links: string;
  readonly #aliases = new FolderAliases();
  readonly #fileLinks = new FileLinks();
  /** By entry: how often a link to a file has changed which files it owns. */
  readonly #linkChanges = new Map<string, number>();
  readonly #sink: string;
  #version = 0;
  #nextUnscannedMs = 0;
  /** By the path of the entry, in config order. */
  #order: ReadonlyMap<string, Owner> = new Map();
  #byFolder = new PatternIndex<Owner>();
  /** The index from before an entry last left this sink. */
  #formerByFolder = this.#byFolder;
  #byRotated = new PatternIndex<Owner>();
  #redacting: ReadonlySet<string> = new Set();
  readonly #patterns = new Map<string, readonly Glob[]>();
  readonly #owners = new Map<string, string | undefined>();

  #selectsPod: SelectsPod | undefined;

  /** `links` is the folder of pod volumes. */
  constructor(sink: string = DEFAULT_SINK, links = `/${POD_VOLUMES_FOLDER}`) {
    this.#sink = sink;
    this.links = links;
  }

  /** Change them with `setRealPaths`. */
  get aliases(): Pick<FolderAliases, "has" | "of" | "throughSwitchedLinks"> {
    return this.#aliases;
  }

  /** Call this again whenever the results may have changed. */
  selectPodsBy(selectsPod: SelectsPod): void {
    this.#selectsPod = selectsPod;
    this.#owners.clear();
  }

  /** The entries that read pod volumes for this sink. */
  get volumeEntries(): readonly OwnerConfig[] {
    return [...this.#order.values()].flatMap(({ config, isElsewhere }) =>
      readsVolumes(config) && !isElsewhere ? config : [],
    );
  }

  /** Sets the order. `followPaths` calls it with every entry before the tasks of a config start or stop. */
  setOrder(entries: readonly (string | OwnerConfig)[]): void {
    const [order, byFolder] = [this.#order, this.#byFolder];
    this.#setOrder(entries.map((entry, place) => this.#toOwner(entry, place)));
    const hasLeft = ({ path, isElsewhere }: Owner) => !isElsewhere && this.known(path) === undefined;
    if (order.values().some(hasLeft)) this.#formerByFolder = byFolder;
    for (const links of [this.#aliases, this.#fileLinks]) links.retain((entry) => this.#order.has(entry));
  }

  /** Sets where the directories of an entry really are. Returns the directories whose files may now have other owners. */
  setRealPaths(
    entry: string,
    realPaths: ReadonlyMap<string, string>,
    monotonicMs: number,
  ): readonly string[] {
    const changed = this.#order.has(entry) ? this.#aliases.set(entry, realPaths, monotonicMs) : [];
    const shared = changed.filter((group) => this.#isShared(group));
    if (shared.length > 0) {
      this.#owners.clear();
      this.#version += 1;
    }
    return shared.flat();
  }

  /** Like `setRealPaths`, for those of an entry's files that are symlinks. */
  setLinkTargets(
    entry: string,
    targets: ReadonlyMap<string, string>,
    monotonicMs: number,
  ): readonly string[] {
    if (!this.#order.has(entry) || (targets.size === 0 && !this.#fileLinks.has(entry))) return [];
    const changed = this.#fileLinks.set(entry, targets, monotonicMs);
    const entriesOf = (group: AliasGroup) =>
      new Set(group.flatMap((path) => this.#firstByFolderAlias(path, this.#byFolder) ?? []));
    const shared = changed.filter((group) => entriesOf(group).size > 1);
    if (shared.length === 0) return [];
    this.#owners.clear();
    // On a node with pods, links come and go all the time. Only these entries need a search.
    for (const owner of shared.flatMap((group) => [...entriesOf(group)]))
      this.#linkChanges.set(owner.path, (this.#linkChanges.get(owner.path) ?? 0) + 1);
    return [...new Set(shared.flat().map(dirname))];
  }

  /** All known paths of a file, including this one. */
  pathsOf(path: string): readonly string[] {
    const alike = this.#aliases.of(path);
    if (this.#fileLinks.all.size === 0) return alike;
    const linked = alike.flatMap((one) => this.#fileLinks.groupOf(one));
    return [...new Set(linked.flatMap((one) => this.#aliases.of(one)))];
  }

  /** The links of earlier entries that lead to a file, or may be switched to it. */
  earlierLinksTo(entry: string, path: string): IteratorObject<string> {
    const place = this.#order.get(entry)?.place ?? Number.POSITIVE_INFINITY;
    return this.#aliases
      .of(path)
      .values()
      .flatMap((one) => this.#fileLinks.switchableTo(one))
      .filter((link) => (this.#firstToClaim([link], this.#byFolder)?.place ?? place) < place);
  }

  /** Whether two entries may have logs in a directory under different paths. */
  #isShared(group: AliasGroup): boolean {
    const entriesIn = (folder: string) =>
      [...this.#byFolder.besides([{ literalPrefix: folder }])].filter(({ globs }) =>
        globs.some((glob) => mayMatchIn(glob, folder)),
      );
    const byPath = group.map(entriesIn).filter((entries) => entries.length > 0);
    return byPath.length > 1 && new Set(byPath.flat()).size > 1;
  }

  /** The entries that ship only to other sinks, so that no task of this sink scans them. Empty if it has returned them a moment ago. */
  takeUnscanned(monotonicMs: number): readonly OwnerConfig[] {
    if (monotonicMs < this.#nextUnscannedMs) return [];
    this.#nextUnscannedMs = monotonicMs + UNSCANNED_EVERY_MS;
    return [...this.#order.values()].flatMap(({ config, isElsewhere }) => (isElsewhere ? config : []));
  }

  /** Whether the entry's `excludePaths` match a file, even if its `path` does not. */
  excludes(entry: string, path: string): boolean {
    return this.#order.get(entry)?.excluded?.has(path) === true;
  }

  /** Whether the entry would own files that it now excludes. Call this before `setOrder`. */
  excludesLess({ path, excludePaths = [] }: OwnerConfig): boolean {
    const now = this.#order.get(path)?.excludePaths ?? [];
    return now.some((pattern) => !excludePaths.includes(pattern));
  }

  /** Increases each time the owners of an entry's paths may have changed. */
  versionFor(entry: string): number {
    return this.#version + (this.#linkChanges.get(entry) ?? 0);
  }

  /** Appends an entry, unless it is already in the order. */
  add(entry: string | OwnerConfig): void {
    const path = typeof entry === "string" ? entry : entry.path;
    if (!this.#order.has(path))
      this.#setOrder([...this.#order.values(), this.#toOwner(entry, this.#order.size)]);
  }

  #setOrder(candidates: readonly Owner[]): void {
    this.#order = new Map(candidates.map((candidate) => [candidate.path, candidate]));
    this.#byFolder = new PatternIndex();
    this.#byRotated = new PatternIndex();
    for (const candidate of candidates) {
      this.#byFolder.add(candidate.globs, candidate);
      this.#byRotated.add(candidate.rotated, candidate);
    }
    this.#redacting = new Set(
      candidates.filter(({ config }) => config.redact?.length).map(({ path }) => path),
    );
    this.#owners.clear();
    this.#version += 1;
  }

  #toOwner(entry: string | OwnerConfig, place: number): Owner {
    const config: OwnerConfig = typeof entry === "string" ? { path: entry } : entry;
    const { path, excludePaths = [] } = config;
    const linked = withLinkedPaths(config, this.links);
    const rotated = config.rotated === undefined ? [] : rotatedGlobs(linked.path, config.rotated);
    const excluded = excludedPaths(linked);
    const isElsewhere = !shipsTo(config, this.#sink);
    return {
      path,
      place,
      globs: this.globsOf(linked.path),
      rotated,
      excludePaths,
      excluded,
      isElsewhere,
      config,
    };
  }

  /** The patterns of an entry, whether it is in the config or not. */
  globsOf(path: string): readonly Glob[] {
    if (this.#patterns.size >= PATTERNS_MAX && !this.#patterns.has(path)) this.#patterns.clear();
    return this.#patterns.getOrInsertComputed(path, compileGlob);
  }

  /** Whether an entry's patterns match any known path of a file, even if the entry does not own it. */
  matchesAnyAlias(entry: string, path: string): boolean {
    return this.#aliases.of(path).some((alias) => matchesAny(this.globsOf(entry), alias));
  }

  /** The `path` of the entry that owns a file at `path`, or EXCLUDED. */
  ownerOf(path: string): string | undefined {
    if (this.#owners.has(path)) return this.#owners.get(path);
    const owner = this.#find(path, this.#byFolder);
    if (this.#owners.size >= OWNER_CACHE_MAX) this.#owners.clear();
    this.#owners.set(path, owner);
    return owner;
  }

  /**
   * Like `ownerOf`, for an entry's task. If the entry is removed, or has moved to other sinks, a path without an owner keeps the one
   * from before that. So its last search still finds its files, and takes none from an entry that was removed with it. If the entry
   * owns the file only under another path, this path has no owner.
   */
  ownerSeenBy(entry: string, path: string): string | undefined {
    const owner = this.ownerOf(path);
    const own = this.#order.get(entry);
    if (own === undefined) return owner ?? this.#find(path, this.#formerByFolder);
    if (own.isElsewhere) return this.selects(path) ? owner : this.#find(path, this.#formerByFolder);
    const isByAlias = owner === entry && this.pathsOf(path).length > 1 && !this.#claims(own, path);
    return isByAlias ? undefined : owner;
  }

  /** Like `ownerOf`, but among the entries of all sinks. */
  ownerInAnySink(path: string): OwnerConfig | undefined {
    return this.#claimant(path, this.#byFolder)?.config;
  }

  /** Whether an entry of this sink that comes before `entry` ships a file at `path`. */
  isOwnedBefore(entry: string, path: string): boolean {
    return (this.#ownerAt(path)?.place ?? Number.POSITIVE_INFINITY) < (this.#order.get(entry)?.place ?? 0);
  }

  /** Whether any other entry has redaction rules. */
  isRedactionElsewhere(entry: string): boolean {
    return this.#redacting.size > (this.#redacting.has(entry) ? 1 : 0);
  }

  /** The logs that an entry's file may be a rotated file of. `app-2.log` counts only if the entry is a catch-all, which matches `app.log` too. */
  formerLogsOf(entry: string, path: string): readonly string[] {
    const certain = unambiguousActivePaths(path);
    const beside = possibleFormerPaths(path).filter(
      (log) => certain.includes(log) || this.matchesAnyAlias(entry, log),
    );
    return [...beside, ...activePathsAbove(path)];
  }

  /**
   * For a file that a catch-all entry owns: the logs of this sink's other entries that have the first claim to it. The file must have a
   * log's whole name plus a suffix, because `app-20270101.log` may be a log of its own. `archives` and `excludePaths` overrule that.
   */
  logsBehindCatchAll(path: string): readonly string[] {
    const catchAll = this.entryCount < 2 ? undefined : this.#ownerAt(path);
    if (catchAll === undefined || (catchAll.config.archives === true && isCompressedName(path))) return [];
    return activePathsOf(path).filter((log) => {
      const owner = basename(path).startsWith(basename(log)) ? this.#ownerAt(log) : undefined;
      if (owner === undefined || owner === catchAll || owner.excluded?.has(path) === true) return false;
      return this.matchesAnyAlias(catchAll.path, log);
    });
  }

  #ownerAt(path: string): Owner | undefined {
    return this.#order.get(this.ownerOf(path) ?? EXCLUDED);
  }

  /**
   * The earlier entries of any sink whose log an entry's file may be: before a rotation or a backup, or once a link is switched. If the
   * path is a link, the entry of its target counts even if it comes later. Otherwise a new link would end that entry's redaction.
   */
  otherOwnersOf(entry: string, path: string): readonly OwnerConfig[] {
    const originals = pathsBeforeBackup(path).filter((one) => this.matchesAnyAlias(entry, one));
    const logs = [path, ...originals].flatMap((one) => [one, ...this.formerLogsOf(entry, one)]);
    const paths = logs.flatMap((one) => [
      ...this.pathsOf(one),
      ...this.#aliases.throughSwitchedLinks(one),
      ...this.earlierLinksTo(entry, one),
    ]);
    const owners = paths.flatMap((one) =>
      [this.#claimant(one, this.#byFolder) ?? [], this.#rotatingTo(one)].flat(),
    );
    const { place = Number.POSITIVE_INFINITY } = this.#order.get(entry) ?? {};
    const target = this.#fileLinks.all.get(path)?.real;
    const ofTarget = target && this.#firstByFolderAlias(target, this.#byFolder);
    const others = new Set(owners.filter((owner) => owner.place < place).concat(ofTarget || []));
    return Array.from(others, ({ config }) => config);
  }

  /** Of all known paths of a file, those that the earliest entry matches and does not exclude. Sorted. */
  claimedAliasesOf(path: string): readonly string[] {
    const alike = this.pathsOf(path);
    const first = this.#firstByAnyPath(path, this.#byFolder);
    return first === undefined ? [] : alike.filter((one) => this.#claims(first, one)).sort();
  }

  /** Whether an entry of this sink ships a file at `path`. */
  selects(path: string): boolean {
    return (this.ownerOf(path) ?? EXCLUDED) !== EXCLUDED;
  }

  /** The `path` of each entry. */
  get entries(): IteratorObject<string> {
    return this.#order.keys();
  }

  get entryCount(): number {
    return this.#order.size;
  }

  /** The `path` of each entry whose `rotated` glob matches a file. */
  rotatingTo(path: string): readonly string[] {
    return this.#rotatingTo(path).map((owner) => owner.path);
  }

  #rotatingTo(path: string): readonly Owner[] {
    return [...this.#byRotated.leadingTo(path)].filter(({ rotated }) => matchesAny(rotated, path));
  }

  /** Returns the `path` of an entry if the entry is still in the config, and ships to this sink. */
  known(entry: string): string | undefined {
    return this.#order.get(entry)?.isElsewhere === false ? entry : undefined;
  }

  /** The entry that ships or drops the rest of a stream. A file that was first seen after its rotation stays with its entry. */
  shipperOf({ path, entry, selected }: Pick<Checkpoint, "path" | "entry" | "selected">): string | undefined {
    const shipper = this.known(this.newOwnerOf({ path, entry }) ?? entry);
    return shipper ?? (selected === undefined ? this.#dropperOf(path) : undefined);
  }

  /** The entry that leaves a file out only for its pod. That drops its lines, even if they were seen while the pod was unknown. */
  #dropperOf(path: string): string | undefined {
    const drops = (one: Owner) =>
      !one.isElsewhere && matchesAny(one.globs, path) && this.#selects(one, path) === false;
    return this.#byFolder.leadingTo(path).values().find(drops)?.path;
  }

  #find(path: string, byFolder: PatternIndex<Owner>): string | undefined {
    const first = this.#claimant(path, byFolder);
    if (first?.isElsewhere === false) return first.path;
    const isMatched = byFolder
      .leadingTo(path)
      .values()
      .some(({ globs }) => matchesAny(globs, path));
    if (!isMatched) return undefined;
    const isShipped = (log: string) => (this.#find(log, byFolder) ?? EXCLUDED) !== EXCLUDED;
    // A rotated file of a shipped log still belongs to that log, under any name. Its lines were not excluded.
    return unambiguousActivePaths(path).some(isShipped) ? undefined : EXCLUDED;
  }

  #claimant(path: string, byFolder: PatternIndex<Owner>): Owner | undefined {
    const own = this.#firstToClaim([path], byFolder);
    return own !== undefined && this.pathsOf(path).length > 1 ? this.#firstByAnyPath(path, byFolder) : own;
  }

  /** A symlink to a file is a way to ship it to a second sink with other rules, so it gives no claim to an entry of another sink. */
  #firstByAnyPath(path: string, byFolder: PatternIndex<Owner>): Owner | undefined {
    const firstFor = (one: string) => this.#firstByFolderAlias(one, byFolder) ?? [];
    const linked = this.pathsOf(path)
      .flatMap(firstFor)
      .filter(({ isElsewhere }) => !isElsewhere);
    return [firstFor(path), linked].flat().sort((a, b) => a.place - b.place)[0];
  }

  #firstByFolderAlias(path: string, byFolder: PatternIndex<Owner>): Owner | undefined {
    return this.#firstToClaim(this.#aliases.of(path), byFolder);
  }

  #firstToClaim(paths: readonly string[], byFolder: PatternIndex<Owner>): Owner | undefined {
    return paths
      .flatMap((path) => [...byFolder.leadingTo(path)])
      .sort((a, b) => a.place - b.place)
      .find((owner) => paths.some((path) => this.#claims(owner, path)));
  }

  #claims(owner: Owner, path: string): boolean {
    if (!matchesAny(owner.globs, path)) return false;
    return owner.excluded?.has(path) !== true && this.#selects(owner, path) !== false;
  }

  #selects({ config }: Owner, path: string): boolean | undefined {
    return !readsVolumes(config) || this.#selectsPod?.(config, path);
  }

  /**
   * The entry that takes over a file, or EXCLUDED. Undefined if the file keeps its entry. An entry that found the file under a
   * later name keeps it for as long as the entry is in the config. One that has moved to other sinks keeps its files as a removed
   * one does, and so catches up if it comes back.
   */
  newOwnerOf({ path, entry }: Pick<Checkpoint, "path" | "entry">): string | undefined {
    const candidate = this.#order.get(entry);
    if (candidate !== undefined && !matchesAny(candidate.globs, path)) return undefined;
    if (candidate !== undefined && this.#selects(candidate, path) === undefined) return undefined;
    const owner = this.ownerOf(path);
    return owner === entry || (owner === EXCLUDED && candidate?.isElsewhere === true) ? undefined : owner;
  }
}

function rotatedGlobs(path: string, rotated: string): readonly Glob[] {
  try {
    return compileGlob(resolve(dirname(path), rotated));
  } catch (error) {
    // Braces in `path` may span directories, as in `/{a/x,b/y}.log`.
    if (!(error instanceof GlobError)) throw error;
    return [];
  }
}

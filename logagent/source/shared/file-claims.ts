import { clearPathsBefore } from "../../../base/generation-name.ts";
import { compileGlob, type Glob, matchesAny } from "../../../base/glob.ts";
import type { Entry } from "../../../conf/collect-config.ts";
import { type ExcludedPaths, excludedPaths } from "../../../conf/excluded-paths.ts";
import { ENTRIES_MAX } from "../../../conf/parse-collect-config.ts";
import { APPLIED_ENTRIES_MAX } from "../../checkpoint/applied-entries.ts";
import { type CheckpointRecord, type FileIdentity, isParted, keyOf } from "../../checkpoint/record.ts";
import { PatternIndex } from "./pattern-index.ts";

interface Claim {
  readonly holder: object;
  /** Tells a file from one that had its inode before. */
  readonly birthtimeNs: bigint | undefined;
}

interface Claimant {
  readonly path: string;
  /** Its place in the config. */
  readonly place: number;
  readonly globs: readonly Glob[];
  readonly excludePaths: readonly string[];
  /** Undefined: nothing. */
  readonly excluded: ExcludedPaths | undefined;
}

/** What an entry claims. */
type Claiming = Pick<Entry, "path"> & Partial<Pick<Entry, "excludePaths">>;

/** In place of an entry: every one that matches the file leaves it out. No entry has this path. */
export const LEFT_OUT = "left out";

/** Compiled patterns kept: of all entries, and of all that are remembered of configs before. Dropped whole when there are more. */
const PATTERNS_MAX = ENTRIES_MAX + APPLIED_ENTRIES_MAX;
/** Answers kept by path; dropped whole when it is full or the order changes. */
const OWNER_CACHE_MAX = 200_000;

/**
 * Which entry ships a file, for all tasks of an agent: each file ships once. By path, the first entry in config order
 * whose pattern matches and that does not leave it out; by identity (device and inode of a held descriptor), the task that holds it, so that a hard link or
 * a rename never makes two tasks ship one file. Entries are named by their `path`, unique within a config.
 */
export class FileClaims {
  #orders = 0;
  /** By the path of the entry, in config order. */
  #order: ReadonlyMap<string, Claimant> = new Map();
  #byFolder = new PatternIndex<Claimant>();
  readonly #patterns = new Map<string, readonly Glob[]>();
  readonly #owners = new Map<string, string | undefined>();
  readonly #claims = new Map<string, Claim>();

  /** Sets the order. The supervisor calls it with every entry, or its `path`, before it starts or stops tasks for a config. */
  setOrder(entries: readonly (string | Claiming)[]): void {
    this.#setOrder(entries.map((entry, place) => this.#claimantOf(entry, place)));
  }

  /** Before the order is set: would this entry claim files that it leaves out now? */
  leavesOutLess({ path, excludePaths = [] }: Claiming): boolean {
    const now = this.#order.get(path)?.excludePaths ?? [];
    return now.some((pattern) => !excludePaths.includes(pattern));
  }

  /** How often the order was set. */
  get orders(): number {
    return this.#orders;
  }

  /** Puts an entry last, unless it has its place. */
  add(entry: string | Claiming): void {
    const path = typeof entry === "string" ? entry : entry.path;
    if (!this.#order.has(path))
      this.#setOrder([...this.#order.values(), this.#claimantOf(entry, this.#order.size)]);
  }

  #setOrder(claimants: readonly Claimant[]): void {
    this.#order = new Map(claimants.map((claimant) => [claimant.path, claimant]));
    this.#byFolder = new PatternIndex();
    for (const claimant of claimants) this.#byFolder.add(claimant.globs, claimant);
    this.#owners.clear();
    this.#orders += 1;
  }

  #claimantOf(entry: string | Claiming, place: number): Claimant {
    const { path, excludePaths = [] } = typeof entry === "string" ? { path: entry } : entry;
    const excluded = excludedPaths({ excludePaths });
    return { path, place, globs: this.globsOf(path), excludePaths, excluded };
  }

  /** The patterns of an entry, whether it is in the config or not. */
  globsOf(path: string): readonly Glob[] {
    const known = this.#patterns.get(path);
    if (known !== undefined) return known;
    const globs = compileGlob(path);
    if (this.#patterns.size >= PATTERNS_MAX) this.#patterns.clear();
    this.#patterns.set(path, globs);
    return globs;
  }

  /** The `path` of the entry that a file at `path` belongs to, or LEFT_OUT. */
  ownerOf(path: string): string | undefined {
    if (this.#owners.has(path)) return this.#owners.get(path);
    const owner = this.#find(path);
    if (this.#owners.size >= OWNER_CACHE_MAX) this.#owners.clear();
    this.#owners.set(path, owner);
    return owner;
  }

  /** The `path` of an entry, while there is that entry. */
  known(entry: string): string | undefined {
    return this.#order.get(entry)?.path;
  }

  #find(path: string): string | undefined {
    let isLeftOut = false;
    const claimants = [...this.#byFolder.leadingTo(path)].sort((a, b) => a.place - b.place);
    for (const claimant of claimants) {
      if (!matchesAny(claimant.globs, path)) continue;
      if (claimant.excluded?.has(path) !== true) return claimant.path;
      isLeftOut = true;
    }
    if (!isLeftOut) return undefined;
    // What rotation made of a file that is shipped is found as that, under whatever name: its lines were not left out.
    return clearPathsBefore(path).some((one) => this.#isShipped(one)) ? undefined : LEFT_OUT;
  }

  #isShipped(path: string): boolean {
    const owner = this.ownerOf(path);
    return owner !== undefined && owner !== LEFT_OUT;
  }

  /**
   * The entry that goes on with a file which another one shipped so far, or LEFT_OUT; undefined: it stays. A file that came to its entry under
   * another name than the first stays as long as there is that entry.
   */
  heirOf({ path, entry }: Pick<CheckpointRecord, "path" | "entry">): string | undefined {
    const claimant = this.#order.get(entry);
    if (claimant !== undefined && !matchesAny(claimant.globs, path)) return undefined;
    const owner = this.ownerOf(path);
    return owner === entry ? undefined : owner;
  }

  /** Does another task hold this file? One that is closed and gone may still be claimed, and its inode be this one's by now. */
  isHeldByOther(file: FileIdentity, holder: object): boolean {
    return this.#isTaken(keyOf(file), { holder, birthtimeNs: file.birthtimeNs });
  }

  /** Does another task hold what a record is about, the file or what was unpacked? */
  isContentHeldByOther(record: CheckpointRecord, holder: object): boolean {
    return (
      this.#isTaken(record.id, { holder, birthtimeNs: undefined }) ||
      (!isParted(record) && this.isHeldByOther(record, holder))
    );
  }

  /** Takes the file for `holder`; false when another holds it. */
  take(file: FileIdentity, holder: object): boolean {
    return this.#take(keyOf(file), { holder, birthtimeNs: file.birthtimeNs });
  }

  /** Takes a content that is unpacked, or waits for acknowledgements. False when another holds it. */
  takeContent({ id }: CheckpointRecord, holder: object): boolean {
    return this.#take(id, { holder, birthtimeNs: undefined });
  }

  /** Gives a file, by its key, or what was unpacked, by the id of its record, back; does nothing when `holder` does not hold it. */
  release(key: string, holder: object): void {
    if (this.#claims.get(key)?.holder === holder) this.#claims.delete(key);
  }

  #take(key: string, claim: Claim): boolean {
    if (this.#isTaken(key, claim)) return false;
    this.#claims.set(key, claim);
    return true;
  }

  #isTaken(key: string, { holder, birthtimeNs }: Claim): boolean {
    const claim = this.#claims.get(key);
    return claim !== undefined && claim.holder !== holder && claim.birthtimeNs === birthtimeNs;
  }
}

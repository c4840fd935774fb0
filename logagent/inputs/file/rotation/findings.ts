import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import type { FileStats } from "../../../files/stat.ts";
import type { NamedFile } from "../../../files/times.ts";
import {
  type BytesHash,
  type Checkpoint,
  type FileIdentity,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import type { Place } from "../stream/age.ts";
import type { Classification } from "./classify.ts";
import type { Origin } from "./origins.ts";

/** What one scan found on disk. Collecting it changes no checkpoint or stream. */
export interface Findings {
  readonly scanResults: Map<string, ScanResult>;
  candidates: Candidate[];
  /** Streams that may have been followed at their path by files that are not shipped, with the paths of any candidates. */
  readonly missed: Map<Checkpoint, readonly string[]>;
  /** Files that may be the logs of unseen jobs, and are not shipped: the log's path, by the file's path. */
  readonly missedJobs: Map<string, string>;
  /** Paths whose files changed during the scan, so that it may have missed one. They are postponed to the next scan. */
  readonly racedPaths: Set<string>;
  /** The streams whose archives have got other content. */
  readonly overwrittenArchives: Set<Checkpoint>;
  /** The paths of the known archives that may have got another copy appended, as by `gzip -c app.log >> app.log.gz`. */
  readonly appendedArchives: Set<string>;
  /** The searched paths that have compressed files. */
  readonly archivedPaths: Set<string>;
}

/** What one scan found out about one stream. */
export interface ScanResult {
  /** {@link fileKeyOf} its file, or its checkpoint's id if it has no plain file. */
  readonly key: string;
  /** The path at which it was written. */
  readonly logPath: string;
  readonly place: Place;
  /** Undefined if the file must be opened to tell which stream it holds. */
  readonly checkpoint: Checkpoint | undefined;
  /** The file's fingerprint before the writes that no search has covered. */
  readonly formerHead?: BytesHash | undefined;
  /** The entry's glob matched the file, so no search was needed. */
  readonly isMatched: boolean;
}

/** A file without a checkpoint that may have lines of a log. */
export interface Candidate extends NamedFile {
  readonly logPath: string;
  readonly origin: Origin;
  /** Undefined if its origin already tells what it is, or it was not created in a blind window of the path. */
  readonly classification: Classification | undefined;
}

/** A file that the glob matches, with every path that leads to it. */
export interface MatchedFile {
  readonly paths: string[];
  readonly stats: FileStats;
}

/** The checkpoints and the active file of one path. */
export interface PathFacts {
  readonly path: string;
  readonly checkpoints: readonly Checkpoint[];
  readonly active: (ScanResult & { readonly place: NamedFile }) | undefined;
}

/** Returns a test for whether a file was created in the path's blind window. Undefined if the path has none. */
export type BlindWindowRule = (path: PathFacts) => IsInWindow | undefined;
export type IsInWindow = (file: NamedFile) => boolean;

export interface SearchOptions {
  readonly signal: AbortSignal;
  readonly blindWindowOf: BlindWindowRule;
  /** When a file or a directory was last covered by a complete search, in milliseconds since the Unix epoch. */
  readonly searchedAtMs: (path: string) => number;
  /** Set if this continues a search under other patterns, such as an earlier entry's, which may not have covered each path. */
  readonly coveredSinceMs?: ((path: string) => number) | undefined;
  /** The last search was by an earlier task. */
  readonly isFirst: boolean;
  /** Whether nothing has watched the path since its last search: this is the first one, or the path was hidden. */
  readonly wasUnobserved: (path: string) => boolean;
  /** The paths that changed during the last search, or during the rest of its scan. */
  readonly postponedPaths: ReadonlySet<string>;
  /** The paths that changed during the last search itself, which therefore did not check them for missed files. */
  readonly uncheckedPaths: ReadonlySet<string>;
  /** The directories in which the glob could match more names. */
  readonly patternFolders: Iterable<string>;
  /** The paths of a glob without wildcards, whether or not they have a file. */
  readonly literalPaths: readonly string[];
}

/** An active file's fingerprint before its blind window. Empty if unknown. */
export function headBeforeWindow({
  checkpoint,
  formerHead,
}: Pick<ScanResult, "checkpoint" | "formerHead">): BytesHash {
  if (checkpoint === undefined) return NO_BYTES;
  return formerHead ?? (checkpoint.leftAtMs === undefined ? checkpoint.fingerprint : NO_BYTES);
}

/** Without creation times, an archive can't be told from a deleted log whose inode it reuses. */
export function mayReuseInode(path: string, { birthtimeNs }: FileIdentity): boolean {
  return birthtimeNs === 0n && isCompressedName(path);
}

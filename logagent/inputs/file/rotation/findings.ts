import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import type { BytesHash, Checkpoint, FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import type { FileStats } from "../fs/stat.ts";
import type { NamedFile } from "../fs/times.ts";
import type { Place } from "../stream/age.ts";
import type { Classification } from "./classify.ts";
import type { Origin } from "./origins.ts";

/** The result of one pass over the disk. Collecting it changes no checkpoint and no logPath. */
export interface Findings {
  /** By key. */
  readonly scanResults: Map<string, ScanResult>;
  readonly candidates: Candidate[];
  /** Streams that may have been followed at their path by files that are not shipped, with the paths of any candidates. */
  readonly missed: Map<Checkpoint, readonly string[]>;
  /** Files of these lanes changed their names during the scan. It may have missed one. */
  readonly racedPaths: Set<string>;
  /** Rotation has deleted every generation of these lanes that was known, and has left only new ones. It may have deleted new ones too. */
  readonly overrunPaths: Set<string>;
  /** The searched lanes that have compressed files. */
  readonly archivedPaths: Set<string>;
}

/** The facts that one scan found about one stream. */
export interface ScanResult {
  /** {@link fileKeyOf} its file. A content without a plain file goes by the id of its checkpoint. */
  readonly key: string;
  /** The path at which it was written. */
  readonly logPath: string;
  readonly place: Place;
  /** Undefined: the file has to be opened to know whose content it has. */
  readonly checkpoint: Checkpoint | undefined;
  /** The head of its checkpoint before the writes that no search has covered. */
  readonly formerHead?: BytesHash | undefined;
  /** The file was written without growing. A copy of the same size then shows that it was truncated and got the same bytes again. */
  readonly isRewritten?: boolean | undefined;
  /** The entry's pattern found it, and not a search. */
  readonly isMatched: boolean;
}

/** A file without a checkpoint that may have lines of a log. */
export interface Candidate extends NamedFile {
  readonly logPath: string;
  readonly origin: Origin;
  /** Undefined: its origin settles what it is, or it was not born in a gap of the logPath. */
  readonly classification: Classification | undefined;
}

/** A file that matches, with every path that leads to it. */
export interface MatchedFile {
  readonly paths: string[];
  readonly stats: FileStats;
}

/** The records and the live file of one path. */
export interface PathFacts {
  readonly path: string;
  readonly checkpoints: readonly Checkpoint[];
  readonly active: (ScanResult & { readonly place: NamedFile }) | undefined;
}

/** Says which files were born late enough to be generations that no look has seen. Undefined: the path has no gap. */
export type BlindWindowRule = (path: PathFacts) => IsInWindow | undefined;
export type IsInWindow = (file: NamedFile) => boolean;

/** Without birth times, a compressed file may have the inode number of a deleted log. */
export function mayReuseInode(path: string, { birthtimeNs }: FileIdentity): boolean {
  return birthtimeNs === 0n && isCompressedName(path);
}

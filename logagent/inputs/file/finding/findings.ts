import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Origin } from "../copies/origins.ts";
import type { Verdict } from "../lanes/evidence.ts";
import type { NamedFile, ScanResult } from "../lanes/scan-result.ts";

/** A file without a record that may have lines of a log. */
export interface Relative extends NamedFile {
  readonly lane: string;
  readonly origin: Origin;
  /** Undefined: its origin settles what it is, or it was not born in a gap of the lane. */
  readonly verdict: Verdict | undefined;
}

/** The result of one pass over the disk. Collecting it changes no record and no lane. */
export interface Findings {
  /** By key. */
  readonly scanResults: Map<string, ScanResult>;
  readonly relatives: Relative[];
  /** Files of these lanes changed their names during the scan. It may have missed one. */
  readonly unsureLanes: Set<string>;
  /** Rotation has deleted every generation of these lanes that was known, and has left only new ones. It may have deleted new ones too. */
  readonly overrunLanes: Set<string>;
  /** The searched lanes that have compressed files. */
  readonly packedLanes: Set<string>;
}

/** The records and the live file of one path. */
export interface PathFacts {
  readonly path: string;
  readonly records: readonly Checkpoint[];
  readonly live: (ScanResult & { readonly place: NamedFile }) | undefined;
}

/** Says which files were born late enough to be generations that no look has seen. Undefined: the path has no gap. */
export type GapRule = (path: PathFacts) => IsInGap | undefined;
export type IsInGap = (file: NamedFile) => boolean;

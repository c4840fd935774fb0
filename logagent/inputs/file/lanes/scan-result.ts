import type { BytesHash, Checkpoint, FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import type { FileStamp } from "../disk/file-stamp.ts";

/** A file under one of its names. */
export interface NamedFile {
  readonly path: string;
  readonly stats: FileIdentity & FileStamp;
}

/** Where a generation is. */
export type Place =
  /** At the path of its lane. */
  | ({ readonly kind: "live" } & NamedFile)
  /** Under another name. */
  | ({ readonly kind: "moved" } & NamedFile)
  /** Inside this compressed file. */
  | ({ readonly kind: "compressed" } & NamedFile)
  /** The file repeats the live file: `copytruncate` is between its two steps. */
  | ({ readonly kind: "copying" } & NamedFile)
  /** In none of the folders that are searched. */
  | { readonly kind: "gone" }
  /** The task of another entry still holds it. */
  | { readonly kind: "taken" }
  /** A folder or a compressed file can't be read. */
  | { readonly kind: "unknown" };

/** The facts that one scan found about one generation. */
export interface ScanResult {
  /** {@link fileKeyOf} its file. A content without a plain file goes by the id of its record. */
  readonly key: string;
  /** The path at which it was written. */
  readonly lane: string;
  readonly place: Place;
  /** Undefined: the file has to be opened to know whose content it has. */
  readonly record: Checkpoint | undefined;
  /** The head of its record before the writes that no search has covered. */
  readonly formerHead?: BytesHash | undefined;
  /** The entry's pattern found it, and not a search. */
  readonly isMatched: boolean;
}

/** Tells a file from all others, and from an earlier one with the same inode number. */
export function fileKeyOf({ dev, ino, birthtimeNs }: FileIdentity): string {
  // A template would keep each of its parts alive, for each file.
  return [dev, ino, birthtimeNs].join(":");
}

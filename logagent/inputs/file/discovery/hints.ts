import type { NameChange } from "../../../files/inotify.ts";

/** This name was added or removed. */
export interface NameHint {
  readonly kind: "name";
  readonly path: string;
  readonly change?: NameChange;
  readonly isFolder?: boolean;
  /** The same for both halves of a rename. A target that got the first half gets the second from any watched directory. */
  readonly cookie?: number;
}

export type Hint =
  | NameHint
  /** The open file of this log has changed. */
  | { readonly kind: "content"; readonly path: string }
  /** Unknown names were added to or removed from this directory: its watch is new, or it has left its path. */
  | {
      readonly kind: "names";
      readonly path: string;
      /** Set if it, or a directory above it, was renamed or deleted: when it got its watch, in milliseconds since the Unix epoch. */
      readonly watchedAtMs?: number | undefined;
    }
  /** Any events may be missing at this point. */
  | { readonly kind: "overflow" };

/** Receives every hint for its directories in the kernel's order, including hints about unrelated files. */
export interface HintTarget {
  hint(hint: Hint): void;
}

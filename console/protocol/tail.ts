/** The topic `tail/ID?path=`. The server keeps no lines: a message has those that are new. */

export interface TailMessage {
  readonly state: TailState;
  readonly items: readonly TailItem[];
}

export type TailState =
  | { readonly kind: "asking" | "live" }
  /** No lines come. The server goes on trying. Both are whole sentences. */
  | { readonly kind: "stuck"; readonly problem: string; readonly next: string };

/** A line, or the number of lines at this place that are shipped and not shown. */
export type TailItem = TailLine | { readonly skipped: number };

export interface TailLine {
  /** When the agent read it, by its clock. */
  readonly atMs: number;
  /** The file, or what stands for a journal or a port. */
  readonly source: string;
  readonly text: string;
  /** Bytes behind `text` that are shipped, and not shown. */
  readonly moreBytes?: number | undefined;
}

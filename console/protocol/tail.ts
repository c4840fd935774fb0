/** The `tail/ID?path=` feed. The server buffers nothing: each message has only new lines. */

export interface TailMessage {
  readonly state: TailState;
  readonly items: readonly TailItem[];
}

export type TailState =
  | { readonly kind: "asking" | "live" }
  /** No lines arrive, and the server keeps retrying. Both fields are full sentences. */
  | { readonly kind: "stuck"; readonly problem: string; readonly next: string };

/** A line, or a count of lines that were shipped at this point but aren't shown. */
export type TailItem = TailLine | { readonly skipped: number };

export interface TailLine {
  /** When the agent read the line, by the agent's clock. */
  readonly atMs: number;
  /** The file's path, or the derived path of a journal or syslog input. */
  readonly source: string;
  readonly text: string;
  /** The number of bytes cut from the end of `text` for display. They were shipped. */
  readonly moreBytes?: number | undefined;
}

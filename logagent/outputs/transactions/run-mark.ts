import { Buffer } from "node:buffer";
import { tryParseJson } from "../../../base/text/json.ts";
import { keyPrefixOf, type SessionLoss } from "../output.ts";

/** Written by every transaction next to its positions. It identifies the last committed transaction and its writer. */
export interface RunMark {
  /** Random id of the session. */
  readonly run: string;
  /** Attempt counter of that session, including aborted attempts. */
  readonly transaction: number;
}

/** What a run knows about its own transactions when its producer is lost. */
export interface RunState {
  readonly run: string;
  readonly committed: number;
  /** The transaction whose commit was requested but not confirmed. */
  readonly inDoubt: number | undefined;
}

/** `committed` and `aborted` are the outcome of the open transaction. In both cases the run can continue. */
export type Resolution = { readonly kind: "committed" | "aborted" } | SessionLoss;

const POSITIONS_GONE: SessionLoss = {
  kind: "in-doubt",
  reason: "The positions topic is missing this agent's last commit. The topic was deleted or truncated.",
};

export const SUPERSEDED: SessionLoss = {
  kind: "superseded",
  reason:
    "Another agent with the same agent ID has taken over the transactions. Give each agent a unique ip.",
};

export function markKeyOf(identity: string): Buffer {
  return Buffer.from(`${keyPrefixOf(identity)}run`);
}

export function encodeMark(mark: RunMark): Buffer {
  return Buffer.from(JSON.stringify({ version: 1, ...mark }));
}

/** Whether the mark was written by a run that is not in `runs`. */
export function isForeign(stored: Uint8Array | undefined, runs: ReadonlySet<string>): boolean {
  return stored !== undefined && !runs.has(decodeMark(stored)?.run ?? "");
}

/** Derives the open transaction's outcome from the stored mark. Final only if the mark was read after fencing. */
export function resolveOutcome(stored: Uint8Array | undefined, own: RunState): Resolution {
  if (stored === undefined) return POSITIONS_GONE;
  const mark = decodeMark(stored);
  if (mark?.run !== own.run) return SUPERSEDED;
  if (mark.transaction === own.committed) return { kind: "aborted" };
  return own.inDoubt !== undefined && mark.transaction === own.inDoubt
    ? { kind: "committed" }
    : POSITIONS_GONE;
}

function decodeMark(stored: Uint8Array): Partial<RunMark> | null | undefined {
  return tryParseJson(stored) as Partial<RunMark> | null | undefined;
}

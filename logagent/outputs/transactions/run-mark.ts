import { Buffer } from "node:buffer";
import { jsonOf } from "../../../base/text/json.ts";
import type { SessionLoss } from "../transactional-port.ts";
import { keyPrefixOf } from "../transactional-port.ts";

/** Each transaction writes this beside its positions. So the topic tells who has committed last, and what. */
export interface RunMark {
  /** The id of a session. */
  readonly run: string;
  /** Counts the attempts of that session, aborted ones too. */
  readonly transaction: number;
}

/** What a run knows of itself when it has lost its epoch. */
export interface OwnHistory {
  readonly run: string;
  readonly committed: number;
  /** The transaction whose commit was asked for and not answered. */
  readonly doubted: number | undefined;
}

/** `committed` and `aborted` speak of the transaction that was open. After both, the run may go on. */
export type Verdict = { readonly kind: "committed" | "aborted" } | SessionLoss;

const POSITIONS_GONE: SessionLoss = {
  kind: "in-doubt",
  reason: "The positions topic has lost what this agent committed last. It was deleted or cut back.",
};

export const SUPERSEDED: SessionLoss = {
  kind: "superseded",
  reason:
    "Another agent with this identity has taken over the transactions. Give each agent an identity of its own.",
};

export function markKeyOf(identity: string): Buffer {
  return Buffer.from(`${keyPrefixOf(identity)}run`);
}

export function encodeMark(mark: RunMark): Buffer {
  return Buffer.from(JSON.stringify({ version: 1, ...mark }));
}

/** Has a run other than these written the mark? */
export function isForeign(stored: Uint8Array | undefined, runs: ReadonlySet<string>): boolean {
  return stored !== undefined && !runs.has(decodeMark(stored)?.run ?? "");
}

/** Judges the mark that is in the topic. Only one that was read after a new epoch is final. */
export function judge(stored: Uint8Array | undefined, own: OwnHistory): Verdict {
  if (stored === undefined) return POSITIONS_GONE;
  const mark = decodeMark(stored);
  if (mark?.run !== own.run) return SUPERSEDED;
  if (mark.transaction === own.committed) return { kind: "aborted" };
  return own.doubted !== undefined && mark.transaction === own.doubted
    ? { kind: "committed" }
    : POSITIONS_GONE;
}

function decodeMark(stored: Uint8Array): Partial<RunMark> | null | undefined {
  return jsonOf(stored) as Partial<RunMark> | null | undefined;
}

import type { ByteRange } from "../../base/byte-ranges.ts";
import { describeLossReason } from "../../conf/diagnostics/loss-reasons.ts";
import type { Checkpoint, LossReason } from "../state/checkpoints/checkpoint.ts";
import type { LedgerItem } from "../state/losses/ledger-item.ts";
import type { LossRecord } from "../state/losses/loss.ts";

/** Lines of an entry that will not arrive, or may not. A task reports them before it passes a barrier without them. */
export interface MissingLines extends Pick<LedgerItem, "closesBy"> {
  readonly fate: NonNullable<LedgerItem["fate"]>;
  /** The entry's path. */
  readonly entry: string;
  /** As a checkpoint has it, which ignores routes and labels. That of rejected lines is exact. */
  readonly topic: string;
  readonly path: string;
  /** A file ID, and the bytes that it is known to lack. */
  readonly file?: string;
  readonly ranges?: readonly ByteRange[];
  readonly cause: string;
  /** Default: now. */
  readonly noticedAtMs?: number;
}

/** The file may be intact elsewhere. */
const MAY_RETURN: readonly LossReason[] = [
  "gone while nobody held it",
  "renamed to a path outside allow",
  "unmounted, and not in the disk buffer",
];

/** `checkpoint` is the stream's state after the loss. */
export function missingLinesOf(
  { from, to, reason, ...loss }: LossRecord,
  checkpoint: Pick<Checkpoint, "presence"> | undefined,
): MissingLines {
  // The stream goes on in a copy that lacks these lines. That copy must not count as the return of its file.
  const isInCopy =
    reason === "gone while nobody held it" && (checkpoint?.presence ?? "missing") !== "missing";
  const closesBy = MAY_RETURN.includes(reason) && !isInCopy ? "return" : undefined;
  // A gap keeps the first reason of the losses that it merges, so their counts of datagrams must stay out.
  const why = describeLossReason(reason).replace(/ \(\d+\)$/, "");
  return to === "unknown"
    ? { ...loss, closesBy, fate: "possibly-lost", cause: `possible loss (${why})` }
    : { ...loss, closesBy, fate: "lost", ranges: [[from, to]], cause: `lost (${why})` };
}

export function linesOf({ id, entry, topic, path }: Checkpoint): Omit<MissingLines, "fate" | "cause"> {
  return { file: id, entry, topic, path };
}

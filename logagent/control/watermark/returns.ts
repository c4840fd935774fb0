// What becomes of a ledger item that can still close:
//
//   gap ──its file and an entry are back──▶ owed again ──the entry's watermark passes the return──▶ removed
//    │ ◀──────either is gone again────────────┘
//    └──its checkpoint is removed──▶ final: only an acknowledgment closes it
//
// A deselected backlog that is owed again is removed with its checkpoint, even if its entry is gone again.
import { type Checkpoint, isDone } from "../../state/checkpoints/checkpoint.ts";
import { isOfUnopened, type LedgerItem } from "../../state/losses/ledger-item.ts";

interface Facts {
  readonly checkpoint: Checkpoint | undefined;
  /** The watermark of the entry that selects the item's file. Undefined if none does. */
  readonly throughMs: number | undefined;
  readonly nowMs: number;
}

type ReturnStep = "keep" | "owe-again" | "remove" | "reopen" | "make-final";

export function nextStep(item: LedgerItem, { checkpoint, throughMs, nowMs }: Facts): ReturnStep {
  const { fate, source, returnedAtMs } = item;
  // Only its checkpoint identifies a file.
  const isForgotten = source?.stream !== undefined && checkpoint === undefined;
  if (fate === "unfinished") return throughMs !== undefined || isForgotten ? "remove" : "keep";
  if (throughMs === undefined || !isFileBack(item, checkpoint)) {
    // The entry that came back has shipped the backlog, or has reported its loss.
    if (isForgotten && fate === "deselected" && returnedAtMs !== undefined) return "remove";
    if (isForgotten) return "make-final";
    return returnedAtMs === undefined ? "keep" : "reopen";
  }
  // A deleted file that a standby has kept may be forgotten before the entry's watermark moves.
  if (
    checkpoint !== undefined &&
    isDone(checkpoint) &&
    checkpoint.account.lost + checkpoint.account.lossesUnknown === 0 &&
    isOfUnopened(item)
  )
    return "remove";
  // A time in the future is from before the clock was set back.
  if (returnedAtMs === undefined || returnedAtMs > nowMs) return "owe-again";
  return throughMs >= returnedAtMs ? "remove" : "keep";
}

/** Whether an entry that selects the file will ship the item's lines, or report them anew. */
function isFileBack(
  { closesBy, fate, source, returnedAtMs }: LedgerItem,
  checkpoint: Checkpoint | undefined,
): boolean {
  if (closesBy !== "return") return false;
  // The item is about a whole entry.
  if (source?.stream === undefined) return true;
  if (fate === "deselected") return checkpoint !== undefined || returnedAtMs !== undefined;
  return checkpoint !== undefined && checkpoint.presence !== "missing";
}

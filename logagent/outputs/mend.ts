import { invariant } from "../../base/invariant.ts";
import type { BatchLedger } from "./batch-ledger.ts";
import type { DeadLetter } from "./dead-letters.ts";
import type { Batch, Destination } from "./destination.ts";
import { DeliveryError } from "./destination.ts";
import type { QueueDeps } from "./options.ts";

/** The replacement for a rejected batch. */
export interface Mended {
  /** Prepared batches, to be sent in order. */
  readonly parts: readonly Batch[];
  /** Lines that were written to the dead-letter file. */
  readonly setAside?: BatchLedger;
}

interface MendParts {
  readonly topic: string;
  readonly destination: Pick<Destination, "rewrite">;
  readonly deps: QueueDeps;
}

/** Single-line batches that were rejected once without a per-record error. */
const suspects = new WeakSet<Batch>();

/** Splits, rewrites or dead-letters a rejected batch. The caller releases the original. Rejects with DeliveryError. */
export async function mend(batch: Batch, error: DeliveryError, parts: MendParts): Promise<Mended> {
  const { ledger } = batch;
  if (error.remedy === "rewrite") {
    const rewritten = await parts.destination.rewrite?.(parts.topic, batch, error);
    if (rewritten === undefined)
      throw new DeliveryError(error.code, error.message, { remedy: "wait", isTopicStale: true });
    return { parts: [rewritten] };
  }
  const named = ledger.linesWhere((line) => error.refusedLines.has(line));
  if (named.length > 0) return await setAside(batch, named, { error, ...parts });
  if (ledger.lines > 1) return { parts: await halvesOf(batch) };
  if (error.remedy === "too-large" || suspects.has(batch))
    return await setAside(batch, [0], { error, ...parts });
  // The record may have been corrupted in transit, so retry it once.
  const again = await batch.select([0]);
  suspects.add(again);
  return { parts: [again] };
}

/** Requires at least two lines. */
export function halvesOf(batch: Batch): Promise<readonly [Batch, Batch]> {
  const lines = Array.from({ length: batch.ledger.lines }, (_, line) => line);
  const half = lines.length >>> 1;
  return Promise.all([batch.select(lines.slice(0, half)), batch.select(lines.slice(half))]);
}

/** Lines that don't fit into the dead-letter file stay in the batch. */
async function setAside(
  batch: Batch,
  refused: readonly number[],
  { error, topic, deps }: MendParts & { readonly error: DeliveryError },
): Promise<Mended> {
  const { ledger } = batch;
  const values = await batch.lines();
  const places = [...ledger.eachLine()];
  const letters = refused.map((line): DeadLetter => {
    const [place, bytes] = [places[line], values[line]];
    invariant(place !== undefined && bytes !== undefined, "a refused line is in its batch");
    return {
      ...place,
      topic,
      bytes,
      atMs: deps.clock.wallMs(),
      code: error.code,
      reason: error.refusedLines.get(line) ?? error.message,
    };
  });
  const count = deps.deadLetters === undefined ? letters.length : await deps.deadLetters.write(letters);
  const aside = new Set(refused.slice(0, count));
  const rest = ledger.linesWhere((line) => !aside.has(line));
  return { parts: rest.length === 0 ? [] : [await batch.select(rest)], setAside: ledger.select([...aside]) };
}

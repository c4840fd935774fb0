import { invariant } from "../../../base/invariant.ts";
import { simdModule } from "./simd/module.ts";

/** As in lines.as. Other sizes are refused without loading the module. */
export const SLOT_BYTES = 1024 * 1024;
/** The other slots are for batches. They are enough for the batches of one busy partition. */
export const CHUNK_SLOTS = 2;
/** WebAssembly can't give memory back to the kernel. Under a smaller memory limit, the slots are too much to keep for good. */
const MEMORY_LIMIT_BYTES_MIN = 256 * 1024 * 1024;

type Use = "chunk" | "batch";

let isLending = true;
let free: Readonly<Record<Use, Buffer[]>> | undefined;
const lent = new Map<Buffer, Use>();

/**
 * A buffer of exactly `bytes` in the module's memory. The module works on it in place, while it has to copy all other bytes.
 * It is lost unless it comes back by {@link returnSlot}. Undefined: none is free, or the slots have another size.
 */
export function takeSlot(use: Use, bytes: number): Buffer | undefined {
  if (bytes !== SLOT_BYTES || !isLending) return undefined;
  const slots = simdModule()?.slots ?? [];
  free ??= { chunk: slots.slice(0, CHUNK_SLOTS), batch: slots.slice(CHUNK_SLOTS) };
  const slot = free[use].pop();
  if (slot !== undefined) lent.set(slot, use);
  return slot;
}

/** Takes back a buffer that nobody reads or writes any more. False: it is no slot. */
export function returnSlot(buffer: Buffer): boolean {
  if (free === undefined || simdModule()?.slots.includes(buffer) !== true) return false;
  const use = lent.get(buffer);
  invariant(use !== undefined, "a slot comes back once");
  lent.delete(buffer);
  free[use].push(buffer);
  return true;
}

/** Call this with the agent's memory limit, before it reads. */
export function fitSlotsTo(memoryLimitBytes: number): void {
  isLending = memoryLimitBytes >= MEMORY_LIMIT_BYTES_MIN;
}

import { simdModule } from "./simd/module.ts";

/** As in lines.as. Other sizes are refused without loading the module. */
export const SLOT_BYTES = 1024 * 1024;

let isLending = true;
let free: Buffer[] | undefined;
const lent = new Set<Buffer>();

/**
 * A buffer of exactly `bytes` in the module's memory. The module works on it in place, while it has to copy all other bytes.
 * Undefined: none is free, or the slots have another size.
 */
export function takeSlot(bytes: number): Buffer | undefined {
  if (bytes !== SLOT_BYTES || !isLending) return undefined;
  free ??= [...(simdModule()?.slots ?? [])];
  const slot = free.pop();
  if (slot !== undefined) lent.add(slot);
  return slot;
}

/** Takes back a buffer that nobody reads or writes any more. False: it is no slot. */
export function returnSlot(buffer: Buffer): boolean {
  if (!lent.delete(buffer)) return false;
  free?.push(buffer);
  return true;
}

/** WebAssembly can't give memory back to the kernel, so an agent with a memory limit uses no slot. */
export function stopLendingSlots(): void {
  isLending = false;
}

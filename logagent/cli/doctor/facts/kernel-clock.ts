import { errorMessage } from "../../../../base/errors.ts";
import type { ClockFacts } from "../checks/time.ts";

/** The layout of `struct timex` on 64-bit machines. */
const TIMEX = { bytes: 208, maxErrorAt: 24 } as const;
/** `maxerror` saturates at this value if nothing disciplines the clock. `timedatectl` uses the same test. */
const UNSYNCHRONIZED_MICROSECONDS = 16_000_000n;

/** Calls adjtimex(2) with no modes set, which only reads. */
export async function isClockSynchronized(): Promise<ClockFacts["isSynchronized"]> {
  if (process.arch !== "x64" && process.arch !== "arm64") return `it cannot be read on ${process.arch}`;
  try {
    const { default: koffi } = await import("koffi");
    const timex = Buffer.alloc(TIMEX.bytes);
    const state: number = koffi.load("libc.so.6").func("int adjtimex(void *)")(timex);
    return state < 0
      ? "the kernel does not tell it"
      : timex.readBigInt64LE(TIMEX.maxErrorAt) < UNSYNCHRONIZED_MICROSECONDS;
  } catch (error) {
    return errorMessage(error);
  }
}

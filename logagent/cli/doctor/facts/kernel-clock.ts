import { errorMessage } from "../../../../base/errors.ts";
import type { ClockFacts } from "../checks/time.ts";

/** `struct timex` on machines of 64 bits. */
const TIMEX = { bytes: 208, maxErrorAt: 24 } as const;
/** The kernel lets its error grow to this when nothing corrects the clock. `timedatectl` goes by the same sign. */
const UNSYNCHRONIZED_MICROSECONDS = 16_000_000n;

/** By adjtimex(2). With no mode set it only reads. */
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

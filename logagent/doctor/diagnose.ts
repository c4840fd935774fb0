import { untilAborted } from "../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { openInotify } from "../files/inotify.ts";
import { checkAgent } from "./checks/agent.ts";
import { CHECKS, failed, type Result, skipped } from "./checks/finding.ts";
import type { ClockFacts } from "./checks/time.ts";
import { deadline, totalTimeoutMs } from "./examination.ts";
import { runExaminer } from "./examiner.ts";
import { type FoundTarget, findTarget, type TargetOptions } from "./facts/find-target.ts";
import { readInotify } from "./facts/processes.ts";

/** The layout of `struct timex` on 64-bit machines. */
const TIMEX = { bytes: 208, maxErrorAt: 24 } as const;
/** `maxerror` saturates at this value if nothing disciplines the clock. `timedatectl` uses the same test. */
const UNSYNCHRONIZED_MICROSECONDS = 16_000_000n;

/** Locates the agent and runs all checks. `args` are the raw options. Resolves within {@link totalTimeoutMs}. */
export async function diagnose(
  options: TargetOptions & {
    readonly timeoutMs: number;
    readonly sink: string;
    readonly args: readonly string[];
  },
): Promise<readonly Result[]> {
  const { timeoutMs, sink, args } = options;
  const total = deadline(totalTimeoutMs(timeoutMs));
  let found: FoundTarget;
  try {
    found = await untilAborted(findTarget(options, total), total);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    const ofAgent = failed(
      errorMessage(error),
      errorCode(error) === "ENOUSER"
        ? { advice: "Fix the name, or create the user or group with useradd or groupadd." }
        : {},
    );
    return CHECKS.map((check) => ({
      check,
      findings: [check === "agent" ? ofAgent : skipped("the agent could not be identified")],
    }));
  }
  const { target, facts } = found;
  const limits = readInotify({ uid: target.account.uid, agentPid: target.running?.pid });
  const inotify = limits && {
    ...limits,
    failure: await openInotify().then((opened) => void opened.close(), errorMessage),
  };
  const examined = await runExaminer(
    found,
    { timeoutMs, sink, inotify, isSynchronized: await isClockSynchronized() },
    total,
  );
  return [{ check: "agent", findings: checkAgent(target, { ...facts, args }) }, ...examined];
}

/** Calls adjtimex(2) with no modes set, which only reads. */
async function isClockSynchronized(): Promise<ClockFacts["isSynchronized"]> {
  if (process.arch !== "x64" && process.arch !== "arm64") return `not supported on ${process.arch}`;
  try {
    const { default: koffi } = await import("koffi");
    const timex = Buffer.alloc(TIMEX.bytes);
    const state: number = koffi.load("libc.so.6").func("int adjtimex(void *)")(timex);
    return state < 0
      ? "the kernel does not report it"
      : timex.readBigInt64LE(TIMEX.maxErrorAt) < UNSYNCHRONIZED_MICROSECONDS;
  } catch (error) {
    return errorMessage(error);
  }
}

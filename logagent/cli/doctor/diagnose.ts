import { untilAborted } from "../../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { checkAgent } from "./checks/agent.ts";
import { CHECKS, failed, type Result, skipped } from "./checks/finding.ts";
import { wholeLimitMs, within } from "./examination.ts";
import { runExaminer } from "./examiner.ts";
import { type Asked, type Found, findSubject } from "./facts/find-subject.ts";
import { isClockSynchronized } from "./facts/kernel-clock.ts";
import { readInotify } from "./facts/processes.ts";

/** Locates the agent and runs all checks. `args` are the raw options. Resolves within {@link totalTimeoutMs}. */
export async function diagnose(
  asked: Asked & { readonly timeoutMs: number; readonly words: readonly string[] },
): Promise<readonly Result[]> {
  const { timeoutMs, words } = asked;
  const whole = within(wholeLimitMs(timeoutMs));
  let found: Found;
  try {
    found = await untilAborted(findSubject(asked, whole), whole);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    const ofAgent = failed(
      errorMessage(error),
      errorCode(error) === "ENOUSER"
        ? { advice: "Correct the name, or make it with useradd or groupadd." }
        : {},
    );
    return CHECKS.map((check) => ({
      check,
      findings: [check === "agent" ? ofAgent : skipped("the agent is not known")],
    }));
  }
  const { subject, facts } = found;
  const inotify = readInotify({ uid: subject.account.uid, agentPid: subject.running?.pid });
  const examined = await runExaminer(
    found,
    { timeoutMs, inotify, isSynchronized: await isClockSynchronized() },
    whole,
  );
  return [{ check: "agent", findings: checkAgent(subject, { ...facts, words }) }, ...examined];
}

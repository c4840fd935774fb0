/** What the doctor and its examiner share. */

import type { Abortable } from "../../../base/async/abort.ts";
import { CodedError } from "../../../base/errors.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { Check, Finding } from "./checks/finding.ts";
import type { InotifyFacts } from "./checks/limits.ts";
import type { Subject } from "./checks/subject.ts";
import type { ClockFacts } from "./checks/time.ts";
import type { ReadConfig } from "./facts/config.ts";

/** The longest chain of steps that wait: config, data folder, endpoints, identity, list, files, topics. */
const STEPS_MAX = 7;
/** The DNS lookups before them may take as long as this many steps. */
export const LOOKUP_STEPS = 3;
/** For the start of the examiner, and for finding the agent. */
const START_MS = 10_000;

/** What the examiner is told. It also has what only root can find out. */
export interface Examination {
  readonly subject: Subject;
  /** The examiner starts as root, and takes the subject's user when its code is loaded. */
  readonly changesUser: boolean;
  /** For one step. */
  readonly timeoutMs: number;
  readonly inotify: InotifyFacts | undefined;
  readonly isSynchronized: ClockFacts["isSynchronized"];
}

export const WITHOUT_RIGHTS = "the doctor does not have the agent's rights";

/** An examination of an agent whose file is valid. */
export interface Visit extends Examination, Omit<ReadConfig, "facts" | "config"> {
  readonly config: AgentConfig;
  readonly tell: Tell;
}

/** Each check is told once, as soon as it is done. */
export type Tell = (check: Check, findings: readonly Finding[]) => void;

/** The doctor ends within this time, whatever hangs. */
export function wholeLimitMs(timeoutMs: number): number {
  return START_MS + (LOOKUP_STEPS + STEPS_MAX) * timeoutMs;
}

/** A limit that begins now. */
export function within(ms: number): Abortable {
  const limit = new AbortController();
  setTimeout(() => limit.abort(new CodedError("ETIMEDOUT", `no answer within ${ms / 1000} s`)), ms).unref();
  return { signal: limit.signal };
}

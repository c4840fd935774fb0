/** In the order of the report: from the agent's own file to where its lines go, then the machine. */
export const CHECKS = [
  "agent",
  "config",
  "data",
  "store",
  "login",
  "list",
  "identity",
  "sources",
  "sink",
  "topics",
  "certificates",
  "clock",
  "disk",
  "open-files",
  "inotify",
] as const;

export type Check = (typeof CHECKS)[number];

/**
 * - `warning`: lines flow or can flow, and a person should look.
 * - `failed`: the agent cannot do a part of its work.
 * - `skipped`: nothing is known. The text says what stood in the way.
 */
export type Status = "ok" | "warning" | "failed" | "skipped";

/** What to do about a finding. */
export interface Mend {
  /** A sentence. */
  readonly advice?: string;
  /** Lines for a shell, to be run one after the other. */
  readonly commands?: readonly string[];
}

export interface Finding extends Mend {
  readonly status: Status;
  readonly text: string;
}

/** What one check has found. It has one finding at least. */
export interface Result {
  readonly check: Check;
  readonly findings: readonly Finding[];
}

/** An error as a fact. */
export interface Trouble {
  readonly code: string | undefined;
  readonly message: string;
  /** The option that is most likely wrong. */
  readonly option?: string | undefined;
}

export function ok(text: string): Finding {
  return { status: "ok", text };
}

export function warning(text: string, mend: Mend): Finding {
  return { status: "warning", text, ...mend };
}

export function failed(text: string, mend: Mend): Finding {
  return { status: "failed", text, ...mend };
}

/** `why` is a clause: "the store does not answer". */
export function skipped(why: string): Finding {
  return { status: "skipped", text: `not checked: ${why}` };
}

/** The findings, or the line that says that all is well if there is none. */
export function orOk(findings: readonly Finding[], text: string): readonly Finding[] {
  return findings.length > 0 ? findings : [ok(text)];
}

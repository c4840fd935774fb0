import { FORMATS } from "../../../../ctl/format/format.ts";
import type { StoreClient } from "../../../../store/client/client.ts";

/**
 * A command line, with shell-like quoting. Each side substitutes its own `$ENDPOINT`, `$FILE`, `$REVISION` (the current
 * one), `$LEASE` and `$ADDED` (the newest lease and member). `$FIRST` is the first member's ID, and `$PEER1` a peer
 * URL.
 */
export type Step = string | FullStep;

export interface FullStep {
  readonly line: string;
  readonly stdin?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** logctl's exit code, if it cannot be derived from etcdctl's. */
  readonly code?: number;
  /** For a command that blocks: it gets SIGINT once this returns true. */
  readonly until?: (seen: {
    readonly stdout: string;
    readonly client: StoreClient;
  }) => boolean | Promise<boolean>;
  /** The exit code depends on the machine's speed. It only has to match the last line, PASS or FAIL. */
  readonly isTimed?: true;
  /** Revoke all leases afterwards. etcdctl leaks its lease when it only listens, and when it fails. */
  readonly revokesLeases?: true;
  /** Extra masking, applied after IDs and times are masked. */
  readonly same?: (text: string) => string;
  /** A documented difference. The step is then compared only within each tool, or within each server. */
  readonly differs?: "tools" | "servers";
}

/** Named groups of steps. Each continues from the state that the previous ones left. */
export type Parts = Readonly<Record<string, readonly Step[]>>;

export function toFullStep(step: Step): FullStep {
  return typeof step === "string" ? { line: step } : step;
}

/** The command in each of the given formats. */
export function inFormats(
  line: string,
  formats: readonly string[] = FORMATS.filter((one) => one !== "table"),
): Step[] {
  return formats.map((format) => `${line} -w ${format}`);
}

/** The command in the formats that `--hex` affects. */
export function inHex(line: string): Step[] {
  return inFormats(`${line} --hex`, ["simple", "json", "fields"]);
}

/** Commands that are usage errors. */
export function usageErrors(...lines: readonly string[]): Step[] {
  return lines.map((line) => ({ line, code: 2 }));
}

import { FORMATS } from "../../../../ctl/format/format.ts";
import type { StoreClient } from "../../../../store/client/client.ts";

/**
 * A command line. Quotes hold blanks. These words stand for what each side has of its own: `$ENDPOINT`, `$FILE`, `$REVISION` (the
 * newest), `$LEASE` and `$ADDED` (the newest lease and member). `$FIRST` is the first member, and `$PEER1` a peer URL.
 */
export type Step = string | FullStep;

export interface FullStep {
  readonly line: string;
  readonly stdin?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** The exit code of logctl, where it does not follow from that of etcdctl. */
  readonly code?: number;
  /** The command goes on until it gets SIGINT. It gets that when this holds. */
  readonly until?: (seen: {
    readonly stdout: string;
    readonly client: StoreClient;
  }) => boolean | Promise<boolean>;
  /** The exit code depends on how fast the machine is. It must go with the last line, PASS or FAIL. */
  readonly isTimed?: true;
  /** Revoke every lease afterwards. etcdctl leaves its own behind when it only listens, and when it fails. */
  readonly revokesLeases?: true;
  /** Takes more out of the output, after ids and times. */
  readonly same?: (text: string) => string;
  /** A difference that the manual names. The step is then compared within each tool, or within each server. */
  readonly differs?: "tools" | "servers";
}

/** By name. Each part goes on with what those before it have made. */
export type Parts = Readonly<Record<string, readonly Step[]>>;

export function inFull(step: Step): FullStep {
  return typeof step === "string" ? { line: step } : step;
}

/** The line in each format that it has. */
export function inFormats(
  line: string,
  formats: readonly string[] = FORMATS.filter((one) => one !== "table"),
): Step[] {
  return formats.map((format) => `${line} -w ${format}`);
}

/** The line in the formats that `--hex` changes. */
export function inHex(line: string): Step[] {
  return inFormats(`${line} --hex`, ["simple", "json", "fields"]);
}

/** Lines that are wrong usage. */
export function wrong(...lines: readonly string[]): Step[] {
  return lines.map((line) => ({ line, code: 2 }));
}

/** The Change view. `change` is the overview; `change/group/NAME`, `change/host/IP` and `change/groups/IP` edit a key. */

export const TARGET_KINDS = ["group", "host", "groups"] as const;

/** The key being edited: a group's list, a host's own list, or a host's groups. */
export interface Target {
  readonly kind: (typeof TARGET_KINDS)[number];
  readonly name: string;
}

/** The first message has every field that the view needs. Later ones have only the changed fields. */
export interface ChangeMessage {
  readonly rollout?: Rollout | null;
  /** Newest first. Null if the user may not read the history. */
  readonly history?: { readonly moments: readonly HistoryEntry[]; readonly older: number } | null;
  readonly groups?: readonly Group[];
  /** Overview only. */
  readonly ownLists?: HostSummary;
  /** Editor only, like the fields below. */
  readonly stored?: StoredValue;
  /** Config state of the hosts that the key applies to. */
  readonly uptake?: Uptake;
  /** The host's groups, in order of precedence. */
  readonly hostGroups?: readonly string[];
  readonly fields?: readonly Field[];
}

/** The response of `change/rights`. */
export interface ApplyPermission {
  /** Why the user cannot apply changes, or null if they can. */
  readonly lack: string | null;
}

/** A number of hosts, with the names of the first few. */
export interface HostSummary {
  readonly count: number;
  readonly names: readonly string[];
}

export interface Group {
  readonly name: string;
  readonly hosts: number;
  readonly refusing: number;
  /** The paths of the first few entries. */
  readonly paths: readonly string[];
  readonly entries: number;
  /** Why the group's list is invalid. */
  readonly problem: string | null;
}

/** The key's value, as the editor shows it. */
export interface StoredValue {
  readonly text: string;
  /** Null if the key does not exist. */
  readonly digest: string | null;
}

export interface Uptake extends Record<"applied" | "waiting" | "refused" | "away", HostSummary> {
  /** The error of the first host that refuses its config. */
  readonly reason: string | null;
}

export interface Field {
  readonly name: string;
  /** The accepted values, such as "number" or "beginning | end". */
  readonly takes: string;
  readonly description: string;
  /** The default, as YAML. */
  readonly usual: string | null;
  readonly isRequired: boolean;
  readonly fields: readonly Field[];
}

export interface Rollout {
  readonly id: string;
  readonly user: string;
  /** ISO 8601. */
  readonly at: string;
  readonly what: string;
  readonly reason: string;
  readonly difference: readonly string[];
  /** Whether the rollout changes the key being edited. */
  readonly isOfTarget: boolean;
  readonly steps: readonly number[];
  /** The number of steps that have started. */
  readonly begun: number;
  /** When the current step started. */
  readonly stepAt: string | null;
  /** What the rollout is doing now. */
  readonly note: string;
  readonly pausedBy: string | null;
  /** The user who drives the rollout. If null, nothing evaluates the gates or starts the next step. */
  readonly steerer: string | null;
  /** Whether the rollout can still be paused or rolled back. */
  readonly isOpen: boolean;
  readonly hosts: Record<
    "failing" | "applied" | "waiting" | "refused" | "notReached" | "atTheEnd",
    HostSummary
  > | null;
  /** One message per currently failing gate, whether or not a process drives the rollout. */
  readonly failures: readonly string[];
}

export interface HistoryEntry {
  readonly revision: number | null;
  readonly id: string | null;
  /** ISO 8601. */
  readonly time: string | null;
  readonly user: string | null;
  /** "taken back" is the stored name of a rollback, and "by hand" of a put outside a rollout. */
  readonly outcome: "applied" | "taken back" | "by hand";
  readonly what: string;
  readonly reason: string | null;
  /** The reason for the outcome. */
  readonly why: string | null;
  readonly difference: readonly string[];
  /** The changed key, if there is exactly one. */
  readonly target: Target | null;
  /** Text for the editor: the key's previous value or, after a rollback, the attempted value. */
  readonly draft: string | null;
}

export interface Finding {
  /** 1-based line in the draft. */
  readonly line: number | null;
  readonly text: string;
}

export interface Draft {
  readonly target: Target;
  readonly text: string;
}

export interface Findings {
  /** Errors. Any of them blocks the change. */
  readonly mistakes: readonly Finding[];
  readonly warnings: readonly Finding[];
}

/** The response of `change/check` to a {@link Draft}: the checks that don't depend on the hosts. */
export interface CheckResult extends Findings {
  /** The diff against the store. Empty if nothing changes, null if the draft cannot be parsed. */
  readonly difference: readonly string[] | null;
}

/** The response of `change/review` to a {@link Draft} without errors. */
export interface Review extends Findings, Record<"alive" | "away" | "tooOld", HostSummary> {
  /** The input for `change/matches`. */
  readonly questions: readonly FilesQuery[];
}

interface FilesQuery {
  readonly entry: { readonly path: string; readonly excludePaths?: readonly string[] | undefined };
  readonly asked: readonly string[];
}

/** The response of `change/matches` to `{questions}`. */
export interface FileMatches {
  readonly entries: readonly {
    readonly path: string;
    readonly answers: readonly {
      readonly ip: string;
      readonly files: number;
      readonly bytes: number;
      readonly names: readonly string[];
      readonly notes: readonly string[];
    }[];
  }[];
  readonly silent: readonly string[];
  readonly failure: string | null;
}

/** The body of `change/estimate`, which responds with {@link VolumeReport}. */
export interface EstimateRequest extends Draft {
  readonly periodMs: number;
}

/** The output of `logctl plan --against`. Its texts are untrusted. */
export interface VolumeReport {
  readonly heading: string;
  readonly entries: readonly {
    readonly title: string;
    /** The columns are a label, before, after and the change. */
    readonly rows: readonly (readonly string[])[];
    readonly remarks: readonly string[];
    readonly warnings: readonly string[];
  }[];
  readonly summary: readonly string[];
}

/** The body of `change/apply`, which responds with {@link ApplyResult}. */
export interface ApplyRequest extends Draft {
  /** The digest of the {@link StoredValue} that the edit is based on. */
  readonly seen: string | null;
  readonly reason: string;
  /** Null applies the change to all hosts at once. */
  readonly pace: { readonly steps: string; readonly bake: string } | null;
}

export interface ApplyResult {
  /** Null if a stepped rollout has started and is still running. */
  readonly revision: number | null;
  readonly warning: string | null;
}

export const SAMPLE_CHARACTERS_MAX = 32 * 1024;

/** The body of `change/try`, which responds with {@link TryResult}. */
export interface TryRequest extends Draft {
  /** The path of the entry to try. Null selects the first one. */
  readonly path: string | null;
  readonly lines: string;
}

export interface TryResult {
  /** The paths of the draft's entries, and the one that was tried. */
  readonly paths: readonly string[];
  readonly path: string | null;
  /** For each of the first records, the result of each stage. */
  readonly records: readonly (readonly {
    readonly stage: string;
    readonly outcome: "ok" | "dropped" | "failed";
    readonly text: string;
  }[])[];
  readonly problem: string | null;
}

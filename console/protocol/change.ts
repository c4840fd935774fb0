/** The view Change. `change` is its overview; `change/group/NAME`, `change/host/IP` and `change/groups/IP` edit one key each. */

export const TARGET_KINDS = ["group", "host", "groups"] as const;

/** The list of a group, the own list of a host, or the groups of a host. */
export interface Target {
  readonly kind: (typeof TARGET_KINDS)[number];
  readonly name: string;
}

/** The first message has all parts that its view has. A later one has those that have changed. */
export interface ChangeMessage {
  readonly rollout?: Rollout | null;
  /** The newest first. Null: this login may not read it. */
  readonly history?: { readonly moments: readonly Moment[]; readonly older: number } | null;
  readonly groups?: readonly Group[];
  /** Of the overview. */
  readonly ownLists?: Hosts;
  /** Of an editor, as the rest. */
  readonly stored?: Version;
  /** Of the hosts for which the key counts. */
  readonly uptake?: Uptake;
  /** The lists that count for the host, in their order. */
  readonly hostGroups?: readonly string[];
  readonly fields?: readonly Field[];
}

/** The answer of `change/rights`. */
export interface Rights {
  /** Why this login can apply nothing. */
  readonly lack: string | null;
}

/** The first few are named. */
export interface Hosts {
  readonly count: number;
  readonly names: readonly string[];
}

export interface Group {
  readonly name: string;
  readonly hosts: number;
  readonly refusing: number;
  /** Of its entries; the first few. */
  readonly paths: readonly string[];
  readonly entries: number;
  /** Why no agent can use its list. */
  readonly problem: string | null;
}

/** A value of the key, as the editor shows it. */
export interface Version {
  readonly text: string;
  /** Null: there is no such key. */
  readonly digest: string | null;
}

export interface Uptake extends Record<"applied" | "waiting" | "refused" | "away", Hosts> {
  /** Why the first one refuses. */
  readonly reason: string | null;
}

export interface Field {
  readonly name: string;
  /** "a number", "beginning | end" */
  readonly takes: string;
  readonly description: string;
  /** As YAML. */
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
  /** It changes the key of this editor. */
  readonly isOfTarget: boolean;
  readonly steps: readonly number[];
  /** The steps that have begun. */
  readonly begun: number;
  /** When the present step began. */
  readonly stepAt: string | null;
  /** What happens now. */
  readonly note: string;
  readonly pausedBy: string | null;
  /** Null: nobody asks the gates, or takes the next step. */
  readonly steerer: string | null;
  /** It can still be paused and taken back. */
  readonly isOpen: boolean;
  readonly hosts: Record<
    "failing" | "applied" | "waiting" | "refused" | "notReached" | "atTheEnd",
    Hosts
  > | null;
  /** A sentence for each gate that fails now, whether or not a process drives the rollout. */
  readonly failures: readonly string[];
}

export interface Moment {
  readonly revision: number | null;
  readonly id: string | null;
  /** ISO 8601. */
  readonly time: string | null;
  readonly user: string | null;
  readonly outcome: "applied" | "taken back" | "by hand";
  readonly what: string;
  readonly reason: string | null;
  /** Why it has ended so. */
  readonly why: string | null;
  readonly difference: readonly string[];
  /** The key that it has changed, if that is one. */
  readonly target: Target | null;
  /** For the editor: what the key held before; of a change that was taken back, what was tried. */
  readonly draft: string | null;
}

export interface Finding {
  /** Of the draft, from 1. */
  readonly line: number | null;
  readonly text: string;
}

export interface Draft {
  readonly target: Target;
  readonly text: string;
}

export interface Findings {
  /** With one of them, nothing is applied. */
  readonly mistakes: readonly Finding[];
  readonly warnings: readonly Finding[];
}

/** `change/check` with a {@link Draft}: what does not depend on the hosts. */
export interface Checked extends Findings {
  /** Against the store. No line: the store says the same. Null: the draft cannot be read. */
  readonly difference: readonly string[] | null;
}

/** `change/review` with a {@link Draft} that has no mistake. */
export interface Review extends Findings, Record<"alive" | "away" | "tooOld", Hosts> {
  /** For `change/matches`. */
  readonly questions: readonly FilesQuestion[];
}

export interface FilesQuestion {
  readonly entry: { readonly path: string; readonly excludePaths?: readonly string[] | undefined };
  readonly asked: readonly string[];
}

/** `change/matches` with `{questions}`. */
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

/** `change/apply`. It resolves with {@link Applied}. */
export interface Apply extends Draft {
  /** The digest of the {@link Version} that the person has seen. */
  readonly seen: string | null;
  readonly reason: string;
  /** Null: all hosts at once. */
  readonly pace: { readonly steps: string; readonly bake: string } | null;
}

export interface Applied {
  /** Null: the rollout has begun, and goes on. */
  readonly revision: number | null;
  readonly warning: string | null;
}

/** A rotation scheme, and the data that it destroys. */
export interface Mode {
  /** logrotate directives, apart from the postrotate script. */
  readonly directives: readonly string[];
  /** Whether the writer must reopen its files. */
  readonly reopens: boolean;
  /** The entry's pattern, relative to the log folder. */
  readonly pattern: string;
  /** Minimum pause between rotations, for names with a resolution of one second. */
  readonly pauseMsMin?: number;
  /** The agent is down for this long after writing starts, so files are created and rotated unobserved. */
  readonly unseenMs?: number;
  /** Extra fields for the entry. */
  readonly entry?: Readonly<Record<string, unknown>>;
  /**
   * `nothing`: every byte stays in some file, possibly compressed, for the whole round. `files`: old files are deleted.
   * `contents`: files are truncated.
   */
  readonly destroys: "nothing" | "files" | "contents";
}

/** Enough for one or two rotations. */
const UNSEEN_MS = 3_000;

const renaming = { reopens: true, pattern: "*.log", destroys: "nothing" } as const;
const deleting = { ...renaming, destroys: "files" } as const;
const truncating = { reopens: false, pattern: "*.log", destroys: "contents" } as const;

export const MODES = {
  create: { ...renaming, directives: ["create", "rotate 30"] },
  "create, dateext": {
    ...renaming,
    directives: ["create", "rotate 30", "dateext", "dateformat -%s"],
    pauseMsMin: 1_000,
  },
  "create, olddir": { ...renaming, directives: ["create", "rotate 30", "olddir old"] },
  "create, pattern matches the old ones": {
    ...renaming,
    directives: ["create", "rotate 30"],
    pattern: "*.log*",
    // A file that is first seen under its rotated name looks live, so only this timeout flushes its last line.
    entry: { partialLineTimeoutMs: 3_000 },
  },
  "create, before an agent looks": {
    ...renaming,
    directives: ["create", "rotate 30"],
    unseenMs: UNSEEN_MS,
  },
  nocreate: { ...renaming, directives: ["nocreate", "rotate 30"] },
  "create, compress, delaycompress": {
    ...renaming,
    directives: ["create", "rotate 30", "compress", "delaycompress"],
  },
  "create, compress": { ...renaming, directives: ["create", "rotate 30", "compress"] },
  "create, one kept": { ...deleting, directives: ["create", "rotate 1"] },
  copytruncate: { ...truncating, directives: ["copytruncate", "rotate 30"] },
  "copytruncate, before an agent looks": {
    ...truncating,
    directives: ["copytruncate", "rotate 30"],
    unseenMs: UNSEEN_MS,
  },
  "copytruncate, compress": { ...truncating, directives: ["copytruncate", "rotate 30", "compress"] },
  "copytruncate, compress, delaycompress": {
    ...truncating,
    directives: ["copytruncate", "rotate 30", "compress", "delaycompress"],
  },
} as const satisfies Readonly<Record<string, Mode>>;

export type ModeName = keyof typeof MODES;
export const MODE_NAMES = Object.keys(MODES) as readonly ModeName[];

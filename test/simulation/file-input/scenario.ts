/** A run of the simulation, as data. A seed generates one, and a regression test spells one out. */
export interface Scenario extends Partial<Settings> {
  readonly ops: readonly Operation[];
}

export interface Settings {
  readonly delivery: "at-least-once" | "exactly-once";
  /** `path` and `from` of the entry. */
  readonly glob: string;
  readonly from: "beginning" | "end";
  /** An earlier entry with the same options has this log, so the other one is a catch-all. Together they owe the same. */
  readonly firstEntry?: string;
  /** "remove entry" leaves the entry in the config, and gives it another sink or excludes all its files. */
  readonly removesBy?: "sink" | "exclusion";
  /** The entry has `archives`. No seed sets it. */
  readonly archives?: true | undefined;
  /** The entry has this option. The oracle does not know it, so each old log must be written again. No seed sets it. */
  readonly ignoreOlderThanSeconds?: number | undefined;
  /** The entry's `excludePaths`, for rotated names. The oracle does not know them. No seed sets it. */
  readonly excludePaths?: string[] | undefined;
  /** The entry's `rotated` glob. The oracle does not know it. No seed sets it. */
  readonly rotated?: string | undefined;
  /** What programs write. A `plain` line is only a number, and takes no rules. `multiline` is `text` with stack traces. */
  readonly format: "plain" | "text" | "multiline" | "json";
  /** A container runtime wraps the lines in the CRI format, and splits some into rows. */
  readonly isContainer: boolean;
  readonly rules: Rules;
  /**
   * What rotation calls the old file: `a.log.1`, `a.log-20270101`, `a.log.1` to `a.log.3` in turn, `a-5f3e….txt`, `old/a.log.1`,
   * `a.0.log`, or always `a.log.1`, which a copy overwrites in place. `weekday` cycles through `a.log.Mon` to `a.log.Wed` in that way.
   */
  readonly naming: "numbered" | "dated" | "cyclic" | "random" | "subfolder" | "infix" | "reused" | "weekday";
  /** The number of unrelated files next to the logs. */
  readonly otherFiles: number;
  readonly hasBirthTimes: boolean;
  /** The granularity of file times. With 0, no two times are equal. */
  readonly tickMs: number;
  /** The time that passes before each file operation. With 0, consecutive ones share a kernel tick. */
  readonly pauseMs: number;
  /** `a.log` is in the lower layer of an overlay before the agent starts. */
  readonly hasImage: boolean;
  readonly openFilesMax: number;
  readonly chunkPoolBytes: number;
  /** The agent uses its shortcuts for many files, and the file system is ext4 instead of overlayfs. */
  readonly isWide: boolean;
  /** Open files are polled in this many turns of the event loop during each scan. */
  readonly pollsDuringScan: number;
  /** With 0, every poll covers all files that are not idle. */
  readonly flushIntervalMs: number;
  /** After the last operation the agent runs until it is idle, or only until it says that it has caught up for this kind of stop. */
  readonly ending: "idle" | "restart" | "final" | "once";
  /** Before each poll the task gets a barrier of this kind, and after each operation its watermark is checked. */
  readonly barriers?: "periodic" | "urgent";
  /** Shortly before each poll, inotify reports one name of the log directory. Its other events are lost. */
  readonly reportsNames?: true;
  /** The agent has inotify, and the file system is ext4 unless it has an image. Without this setting, the agent only polls. */
  readonly inotify?: InotifySettings;
  /** For file ids, torn writes and commits in doubt. */
  readonly randomSeed: number;
}

export interface InotifySettings {
  /** When the agent learns that events are queued. The default is before its next poll. After a stall, its timers fire first. */
  readonly wakes?: "at once" | "after the poll";
  /** The queue overflows after this many events. */
  readonly queueMax?: number;
  /** The log directory starts without subdirectories, which would rule out a partial scan. */
  readonly isFlat?: boolean;
  /** Directories have the size of thousands of names, so the agent doesn't read them outside a scan. */
  readonly isLarge?: boolean;
}

/** The options of the entry. records/entry.ts has their values. */
export interface Rules {
  /** `excludeWhen` and `routes` imply it. */
  readonly parse?: boolean;
  /** Drops debug lines. */
  readonly filter?: "exclude" | "excludeWhen";
  /** The sample rate. If lines are parsed, errors are exempt. */
  readonly oneIn?: number;
  /** A rate limit that skips. */
  readonly limit?: boolean;
  /** Errors go to a topic of their own. */
  readonly routes?: boolean;
  readonly redact?: boolean;
  readonly replayFiltered?: boolean;
}

/** A limit of open files that no scenario reaches. */
export const ENOUGH = 1_000;

export const DEFAULTS: Settings = {
  delivery: "at-least-once",
  glob: "*.log",
  from: "beginning",
  format: "plain",
  isContainer: false,
  rules: {},
  naming: "numbered",
  otherFiles: 0,
  hasBirthTimes: true,
  tickMs: 4,
  pauseMs: 20,
  hasImage: false,
  openFilesMax: ENOUGH,
  chunkPoolBytes: 64 * 1024 * 1024,
  isWide: false,
  pollsDuringScan: 0,
  flushIntervalMs: 0,
  ending: "idle",
  randomSeed: 1,
};

/** An operation that does not apply, such as deleting a missing file, does nothing. So any subset of a scenario is one too. */
export type Operation =
  FileOperation | AgentOperation | QueryOperation | BrokerOperation | ExactlyOnceOperation;

type Op<Name extends string, Fields = unknown> = { readonly op: Name } & Readonly<Partial<Fields>>;

/** The default is `a.log`. The name `current` is a symlink. */
interface AtLog {
  log: string;
}

/** An index into the files that are no longer at a log's path, newest first. It wraps around. The default is 0. */
interface AtRotated {
  file: number;
}

/** Either `text`, or `lines` unique lines (default 1). `width` is in [0, 1). `part` keeps only that share of the bytes. */
export interface Text {
  text: string;
  lines: number;
  width: number;
  part: number;
}

export type FileOperation =
  /** `targetFolder` is the directory of a symlink's target. */
  | Op<"create", AtLog & { targetFolder: string }>
  /** Creates the file if it is missing. */
  | Op<"append", AtLog & Text>
  /** As on NFS, the first half of the new bytes reads as zeros until the next `write back`. Seeds generate neither. */
  | Op<"append out of order", AtLog & Text>
  | Op<"write back">
  /** A container's first and last row of one line on stderr, cut in its password. Any operation may come between them. */
  | Op<"begin line" | "end line">
  /** With `ifOpen`, only the program that has the file open writes to it. No program has a copy open. */
  | Op<"append to rotated", AtRotated & Text & { ifOpen: boolean }>
  /** `repeat` writes the old file's lines to the new one again. `by` replaces `rename` with that step and `unlink`. No seed sets it. */
  | Op<"rotate", AtLog & { noCreate: boolean; repeat: boolean; by: "link" | "copy" }>
  /** `gap` writes a line between the copy and the truncation. `ofTarget` names the copy after a symlink's target. */
  | Op<"copytruncate", AtLog & { gap: boolean; ofTarget: boolean; repeat: boolean }>
  /** `keep` is the share of the bytes that remain. `refill` then appends lines up to that multiple of the old size. `repeat` is `job > a.log`. */
  | Op<"truncate", AtLog & { keep: number; refill: number; repeat: boolean }>
  /** `withFolder` also removes its directory, which must have no other file. No seed sets it. */
  | Op<"delete", AtLog & { staysOpen: boolean; withFolder: boolean }>
  /** Removes the symlink, but not its target. The next write creates both anew, as pino-roll does. No seed has it. */
  | Op<"delete symlink", AtLog>
  /** A program such as `less` opens the log, and never closes it. No seed has it. */
  | Op<"open reader", AtLog>
  | Op<"delete rotated", AtRotated & { staysOpen: boolean }>
  | Op<"delete archives">
  /** A provider puts `NAME.gz` into the directory, with an old mtime. With `isPartial`, its second half follows at `write back`. */
  | Op<"deliver archive", { name: string; isPartial: boolean } & Text>
  | Op<"link" | "rename", AtLog & { to: string }>
  | Op<"move back", AtLog & AtRotated>
  /** `newMtime` gives the archive the time of its compression, as the kubelet does. No seed sets it. `overwrites` is `gzip -c a > a.gz; rm a`. */
  | Op<"compress", AtRotated & { zstd: boolean; newMtime: boolean; overwrites: boolean }>
  | Op<"shred", AtRotated>
  | Op<"touch", AtLog>
  | Op<"preallocate", AtLog & { blocks: number }>
  | Op<"copy up", { keepsIno: boolean }>
  /** Another program appends to a file of its own. */
  | Op<"append to foreign", { name: string } & Text>
  /** Reads of the log, or of a rotated `file`, fail from the share `at` of its size: to the end, or in one place if `isLocal`. */
  | Op<"fail reads", AtLog & AtRotated & { at: number; isLocal: boolean }>
  | Op<"heal reads">;

const FILE_OPERATIONS: Record<FileOperation["op"], true> = {
  create: true,
  append: true,
  "append out of order": true,
  "write back": true,
  "begin line": true,
  "end line": true,
  "append to rotated": true,
  rotate: true,
  copytruncate: true,
  truncate: true,
  delete: true,
  "delete symlink": true,
  "open reader": true,
  "delete rotated": true,
  "delete archives": true,
  "deliver archive": true,
  link: true,
  rename: true,
  "move back": true,
  compress: true,
  shred: true,
  touch: true,
  preallocate: true,
  "copy up": true,
  "append to foreign": true,
  "fail reads": true,
  "heal reads": true,
};

export function isFileOperation(operation: Operation): operation is FileOperation {
  return operation.op in FILE_OPERATIONS;
}

/** Also replaces the operations in the middle of a poll or a replay. */
export function flatMapOperations(
  scenario: Scenario,
  replace: <One extends Operation>(operation: One) => readonly One[],
): Scenario {
  const ops = scenario.ops
    .flatMap(replace)
    .map((op) => ("during" in op && op.during ? { ...op, during: op.during.flatMap(replace) } : op));
  return { ...scenario, ops };
}

export const STATE_PARTS = ["data directory", "disk buffer", "copies", "checksums"] as const;
/** With `copies`, the disk buffer can be listed, but its files can't be opened. */
export type StatePart = (typeof STATE_PARTS)[number];

type AgentOperation =
  /** Time passes (default 1 s), and the agent polls. `during` happens after that many of its file system calls. */
  | Op<"poll", { ms: number; during: readonly FileOperation[]; afterCalls: number }>
  /** Time passes without a poll. */
  | Op<"wait" | "jump clock", { ms: number }>
  /** No seed sets `during`. */
  | Op<"stop", { during: readonly FileOperation[]; afterCalls: number }>
  | Op<"start" | "remove entry" | "fill data disk" | "free data disk">
  /** `inPlace` replaces the entry with one config. Otherwise it is removed first. */
  | Op<"change topic", { inPlace: boolean }>
  /** The standby, which starts if there is none, scans once. The next start makes it the agent. */
  | Op<"stand by" | "kill standby">
  /** A part of the agent's state (default: the disk buffer) is unreadable during a start, unless an agent runs, and `polls` polls. */
  | Op<"unreadable state", { part: StatePart; polls: number }>
  | Op<"change rules", { rules: Rules }>
  /** As after a change of address. A running agent notices it at once, and any other at its next start. */
  | Op<"new agent id">
  /** `afterDiskCalls` first polls, and dies at that call to the data disk. The power can also fail while no agent runs. */
  | Op<"crash", { powerFailure: boolean; afterDiskCalls: number }>;

/** These cover the whole run. They do nothing unless a task has scanned, and the brokers are up. */
export type QueryOperation =
  /** `range` narrows it to the times of the events at these shares, unless the clock has jumped. */
  | Op<
      "replay withheld",
      { during: readonly FileOperation[]; afterCalls: number; range: readonly [number, number] }
    >
  /** With `lost`, Kafka seems to have lost the record at that share of the acknowledged ones. */
  | Op<"verify", { lost: number }>;

type BrokerOperation =
  | Op<"ack all" | "brokers down" | "brokers up">
  /** `at` and `part` are shares: which delivery, and from where in it. In a transaction, `ack` advances one stage. */
  | Op<"ack" | "reject", { at: number; part: number }>;

export type ExactlyOnceOperation =
  | Op<"abort transaction" | "lose session" | "lose positions">
  | Op<"lose data" | "back up data" | "restore data">
  /** The agent freezes with its files open, and a replacement starts. `thaw` kills the replacement and resumes the old agent. */
  | Op<"freeze", { sharesData: boolean }>
  | Op<"thaw">;

import { describeLossReason } from "./loss-reasons.ts";

/**
 * Every problem that an agent reports or that logctl derives from its status.
 *
 * Codes and parameter names are a released interface. Messages and advice are for people and may be reworded, with one exception:
 * logctl 0.2.0 classifies a task's problems by phrases in their messages, and its rollout gates depend on that. Those phrases must
 * stay (legacy-problems.test.ts, rollout-gates.test.ts). ctl/fleet/agents/readable-findings.ts replaces the awkward ones for display.
 *
 * A message states the problem, and `advice` says what to do. A message has advice of its own only if that needs a value, and then
 * its definition has `hasAdviceInMessage`.
 * docs/reference/problems.md is generated from this table by `npm run generate:docs`.
 */

/** Worst first. */
const SEVERITIES = ["critical", "error", "warning", "note"] as const;
export type Severity = (typeof SEVERITIES)[number];

/** The parameter `reason` is free text for people, such as the message of a system error. Programs use the other parameters. */
export type ProblemParams = Readonly<Record<string, string | number | boolean | undefined>>;

export interface ProblemDefinition {
  readonly severity: Severity;
  /**
   * Whether the problem may keep selected lines from being found, read or shipped.
   *
   * - `no`: it affects no line, only slows lines down, or is about lines whose fate is recorded.
   * - `until-fixed`: the lines are still owed, so the watermark waits.
   * - `permanently`: the agent will never read the lines, so the watermark doesn't wait. Any pod could otherwise hold back a fleet.
   */
  readonly hidesLines: "no" | "until-fixed" | "permanently";
  /** What the code means, in Markdown. Also the default `message`. */
  readonly summary: string;
  readonly message?: (params: never) => string;
  readonly advice: string;
  /** The message ends with more specific advice, so `advice` is not shown next to it. */
  readonly hasAdviceInMessage?: true;
  /** Replaces advice that names a logctl command for which the console has its own controls. */
  readonly consoleAdvice?: string;
  /** The fix is a change to the collect config, so the console links to the editor. */
  readonly isFixedInConfig?: true;
  /** The entry ships nothing from its input. This fails a rollout's sink gate. */
  readonly isInputDown?: true;
  /** The next run repeats messages. This fails `run --once`, as unwritten checkpoints do. */
  readonly isPositionUnsaved?: true;
}

interface Reason {
  readonly reason: string;
}
interface AtPath {
  readonly path: string;
}
interface InFolder {
  readonly folder: string;
}
interface AtAddress {
  readonly address: string;
}
/** A failed system call. `action` completes "Cannot …". */
interface FileError extends AtPath, Reason {
  readonly action: string;
  readonly errno?: string | undefined;
  /** The symlink target, if any. */
  readonly target?: string | undefined;
}
interface Harmless {
  /** This occurrence hides no lines, although its code can. */
  readonly isHarmless: boolean;
}
/** `error` is a Kafka error name or an errno. `reason` is the sink's complete message, which names the topic and the broker. */
interface SinkError extends Reason {
  readonly topic: string | undefined;
  readonly error: string | undefined;
}
/** The first affected topic, and the number of others. */
interface SomeTopics {
  readonly topic: string;
  readonly more: number;
}
interface Rejection extends Reason {
  readonly topic: string;
  readonly error: string;
}
interface Loss extends AtPath, Reason {
  readonly from: number;
  /** Undefined: the extent is unknown. */
  readonly bytes: number | undefined;
  /** False for the journal and syslog, whose losses have no offset. */
  readonly isFile: boolean;
  readonly at: string;
}

const DATA_DIR = "check the free space and the permissions of the agent's data directory";
const SEE_TASKS = "get the full list from the agent's HTTP endpoint /tasks";
const SEE_LOG = "see the agent's log for details";
const SEE_LOG_FOR_REST = "fix the listed problems first; the agent's log has the rest";
const RUN_DOCTOR_FOR_JOURNAL =
  "run logagent doctor on the host to check the journal directory, its permissions and journalctl";
const SYSLOG_TLS = "fix the files under syslog.tls in the agent config";
const DUPLICATE_IDENTITY =
  "set a different ip: on one of the agents and restart it; if one host has a new address, put a collect config under that address instead";
const NARROW_PATTERN = "narrow the glob, or split it into several entries";
const FIX_PATH = "correct the path, or exclude it with excludePaths";
const FILE_PERMISSIONS = "give the agent's user read permission, through a group or an ACL";
const CHECK_DISK = "check the disk and its mount";
const RAISE_OPEN_FILES = "raise openFilesMax in the agent config and the process limit (LimitNOFILE=)";
const MORE_REPLICAS =
  "to survive the loss of a broker, use a replication factor of 3 or more together with min.insync.replicas=2";

const reasonOnly = ({ reason }: Reason) => reason;
const sinkError: (params: SinkError) => string = reasonOnly;
const fileError = ({ action, path, target, reason }: FileError) =>
  `Cannot ${action} ${path}${target === undefined ? "" : ` (resolves to ${target})`}: ${reason}`;
// Keep this wording: logctl 0.2.0 matches it.
const rejection = ({ topic, reason }: Rejection) => `Topic ${topic} refuses lines for good: ${reason}`;
const rackFallback = ({ topic, more }: SomeTopics) =>
  `the rack-aware partitioner uses all partitions of topic ${topic}${more > 0 ? ` (and of ${more} more)` : ""}`;
const unfollowed = (groups: string) =>
  `the agent ignores ${groups.includes(",") ? "groups" : "group"} ${groups}`;
const effectOnSenders = (protocol: string) =>
  protocol === "udp" ? "Datagrams are dropped" : "Senders are blocked";

function loss({ path, from, bytes, isFile, reason, at }: Loss): string {
  const unknown = isFile ? `possibly lost data after byte ${from} of ${path}` : `lost messages from ${path}`;
  const what = bytes === undefined ? unknown : `lost ${bytes} bytes of ${path}`;
  return `${what}: ${describeLossReason(reason)}, detected ${at}`;
}

/** Problems of the whole agent. A status lists their codes under `flags`. */
const AGENT = {
  "identity-awaited": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "Another lease holds the agent's status key and has not been renewed yet. It may belong to a previous run that was killed and lost its data directory.",
    message: ({ ip }: { ip: string }) =>
      `The status key of ${ip} is held by another lease, possibly of a previous run that was killed`,
    advice:
      "wait for that lease to expire, and keep the agent ID; if the other agent is still running, a conflict is reported",
  },
  "identity-conflict": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Another agent has the same agent ID and holds the status key.",
    advice: DUPLICATE_IDENTITY,
  },
  "identity-contested": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "This agent holds the status key, but another agent has the same agent ID.",
    message: ({ ip }: { ip: string }) => `Another agent also uses the agent ID ${ip}`,
    advice: DUPLICATE_IDENTITY,
  },
  "identity-not-written": {
    severity: "error",
    hidesLines: "no",
    summary: "The agent cannot write `identity.json` in its data directory.",
    message: reasonOnly,
    advice: DATA_DIR,
  },
  "address-changed": {
    severity: "warning",
    hidesLines: "no",
    summary: "The host has a [new address](identity.md), but still runs the collect config of the old one.",
    message: ({ address, ip, reason }: AtAddress & Reason & { ip: string }) =>
      `The host's address is now ${address}. The agent keeps the ID ${ip}, because ${reason}`,
    advice:
      "put a valid collect config under the new address; when the old agent ID shows as offline, delete its key",
  },
  "address-missing": {
    severity: "warning",
    hidesLines: "no",
    summary: "The host has no unique IP address.",
    message: ({ ip, reason }: Reason & { ip: string | undefined }) =>
      `Cannot determine the host's address (${reason}): the agent ${ip === undefined ? "is waiting for one" : `keeps the ID ${ip}`}`,
    advice: "check the host's network, or set ip: in the agent config",
  },
  "address-shared": {
    severity: "note",
    hidesLines: "no",
    summary: "The agent runs the collect config of an address that every host has, such as 127.0.0.1.",
    message: ({ ip }: { ip: string }) =>
      `The agent uses the ID ${ip}, an address that every host has, because a collect config exists for it`,
    advice:
      "no action is needed on a single host; in a fleet, give each host its own collect config and delete this one",
  },
  "own-config-unused": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "The agent runs the collect config of a shared address, although one exists for the host's own address.",
    message: ({ address, ip }: AtAddress & { ip: string }) =>
      `The host's address is ${address}, but the agent runs the collect config of ${ip} instead of its own`,
    advice: "delete one of the two collect configs",
  },
  "another-machine": {
    severity: "note",
    hidesLines: "no",
    summary: "The data directory comes from [another host](identity.md#clones).",
    message: ({ ip }: { ip: string | undefined }) =>
      `The data directory comes from another host${ip === undefined ? "" : ` (${ip})`}, so the files were given new IDs`,
    advice:
      "no action is needed for a clone; if this host replaces the other one, move the collect config to it",
  },
  "store-login-failed": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary:
      "The agent has no [login from the controller](store-access.md#kubernetes-nodes) that the store accepts. It keeps running its last good collect config.",
    message: ({ reason }: { reason: string }) => `Cannot get a working login for the store: ${reason}`,
    advice: "check the controller's log and its /readyz, and store.login in the agent config",
  },
  "groups-not-readable": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary:
      "The agent's [store user](store-access.md#agents) has no permission to read groups, so the agent runs only the host's own collect config.",
    message: () => "The agent's store user has no permission to read the group keys",
    advice: "run logctl fleet enroll for this host again; the agent loads its groups within five minutes",
  },
  "config-went-back": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "The store has an earlier revision of the collect config than the agent has run, as after a [restore](store-recovery.md#restore).",
    message: ({ keys, lost }: { keys: string; lost: string }) =>
      `The collect config went back to an earlier revision${lost === "" ? "" : `, and lost ${lost}`}. Keys: ${keys}`,
    advice:
      "put the current config again now, because the earlier one takes effect within 30 s; to keep that one, put it again",
  },
  "positions-vanished": {
    severity: "warning",
    hidesLines: "no",
    summary: "The [exactly-once](../guides/exactly-once.md) positions topic has lost positions.",
    message: ({ files }: { files: number }) =>
      `The positions topic has lost the positions of ${files} ${files === 1 ? "file" : "files"}. The agent resumed from its checkpoints`,
    advice:
      "expect a few duplicate lines, and find out who deleted the positions topic; a restart clears this warning",
  },
  "silent-since-change": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "The agent has shipped [no lines since its collect config changed](../guides/rollouts.md#gates). This clears with the next line, or after an hour.",
    message: () => "The agent shipped lines steadily until its collect config changed, and none since",
    advice: "check the change with logctl explain, and roll it back with logctl rollout undo if it is wrong",
    consoleAdvice:
      "check the host's last change in the history on the Config page, and roll it back there if it is wrong",
  },
  "skipped-lines-lost": {
    severity: "error",
    hidesLines: "no",
    summary:
      "Lines that a rate limit skipped [can no longer be sent](../guides/volume.md#how-long-you-have), because their file is gone. This clears after 24 hours.",
    message: ({ lines, path }: { lines: number; path: string }) =>
      `Skipped lines lost in the last 24 hours: ${lines}, most recently of ${path}. Their file was deleted or truncated before a replay`,
    advice:
      "send the remaining ones with logctl replay --withheld, then raise the rateLimit or keep more rotated files; to accept the loss, run logctl watermark --host AGENT --acknowledge REASON",
  },
  "kafka-throttled": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "Kafka [throttles the agent](../guides/troubleshooting.md#delivery-is-blocked) because a quota is exceeded. Lines are delayed, not lost. This clears 30 s after the throttling ends.",
    message: ({ clientId }: { clientId: string }) =>
      `Kafka is throttling client ID ${clientId}: a quota is exceeded`,
    advice: `raise the quota; if several agents share the client ID, and so the quota, set sink.clientId to logagent-\${ip} in the agent config`,
  },
  "rack-unknown": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "An entry uses the [`rack-aware` partitioner](../guides/connect-to-kafka.md#keep-traffic-in-the-zone), but the agent does not know its rack. It uses all partitions.",
    message: () => "the agent does not know its rack, so the rack-aware partitioner uses all partitions",
    advice:
      "set sink.rack or cloud.source in the agent config, or agent.nodeLabels in the Helm chart; every variable in sink.rack needs a value",
  },
  "brokers-without-racks": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "An entry uses the [`rack-aware` partitioner](../guides/connect-to-kafka.md#keep-traffic-in-the-zone), but no preferred leader of its topic has reported a rack. It uses all partitions.",
    message: (topics: SomeTopics) => `${rackFallback(topics)}: no preferred leader has reported a rack`,
    advice: "set broker.rack on the brokers",
  },
  "no-local-partition": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "An entry uses the [`rack-aware` partitioner](../guides/connect-to-kafka.md#keep-traffic-in-the-zone), but no preferred leader of its topic is in the agent's rack. It uses all partitions.",
    message: ({ rack, racks, ...topics }: SomeTopics & { rack: string; racks: string }) =>
      `${rackFallback(topics)}: the agent is in rack ${rack}, and the preferred leaders are in ${racks}`,
    advice:
      "if the brokers have another name for this zone, set sink.rack in the agent config; otherwise add or reassign partitions",
  },
  "node-zone-unknown": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "With `cloud.source: kubernetes`, the agent has not learned its node's zone. [Cloud variables](config-syntax.md#cloud-variables) without a value are `unknown`. The agent keeps asking.",
    message: ({ node, reason }: Reason & { node: string }) =>
      `Cannot get the zone of node ${node}: ${reason}`,
    advice: "check the node's labels, and that the agent's service account may get nodes",
  },
  "sink-slow": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "A line has been unacknowledged for more than ten seconds, although the sink reports no error. A frozen broker looks like this until a request times out. This clears when the sink keeps up again.",
    message: ({ topic, waited }: { topic: string | undefined; waited: string }) =>
      `${topic === undefined ? "the sink" : `topic ${topic}`} is slow: a line has been unacknowledged for ${waited}`,
    advice: "check the brokers, and the network between them and this host",
  },
  "folder-lock-weak": {
    severity: "warning",
    hidesLines: "no",
    summary: "The lock on the data directory does not protect it from an agent in another container.",
    message: ({ folder, reason }: InFolder & Reason) =>
      `The lock on ${folder} does not exclude other containers: ${reason}`,
    advice: "install flock (util-linux or BusyBox), and keep dataDir on a local disk with free space",
  },
  "http-not-served": {
    severity: "warning",
    hidesLines: "no",
    summary: "The agent cannot listen on its `http:` address.",
    message: reasonOnly,
    advice: "free the address, or change http: in the agent config; shipping is not affected",
  },
  "store-older-than-config": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The store is older than the agent's collect config: it has lost data, or is a different store.",
    advice: "put the host's collect config again, or put [] to stop its tasks",
  },
  "config-from-disk": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary:
      "The agent runs the last good collect config from its disk. Either the store has not responded since startup, or the config in the store was rejected.",
    advice: "check that the agent can reach the store, or put a valid collect config",
  },
  "config-not-written": {
    severity: "error",
    hidesLines: "no",
    summary: "The agent cannot save its last good collect config to disk.",
    advice: DATA_DIR,
  },
  "checkpoints-not-written": {
    severity: "error",
    hidesLines: "no",
    summary:
      "The agent cannot write checkpoints. After a crash, lines since the last checkpoint are duplicated.",
    advice: DATA_DIR,
  },
  "checkpoints-lost": {
    severity: "warning",
    hidesLines: "no",
    summary: "The checkpoints were corrupt when the agent started, so every file is read again.",
    advice: "expect duplicate lines, and check the disk",
  },
  "memory-above-limit": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "The agent is above its [memory limit](../guides/troubleshooting.md#memory) even without reading.",
    advice: "raise memory.max, which is too low for this number of files",
  },
  "memory-stops-reading": {
    severity: "warning",
    hidesLines: "no",
    summary: "Reading is paused because the agent has reached its memory limit.",
    advice: "raise memory.max if this persists",
  },
  "memory-limits-reading": {
    severity: "note",
    hidesLines: "no",
    summary: "Reading is throttled to stay below the memory limit. No lines are lost.",
    advice: "no action is needed; to read faster, raise memory.max",
  },
  "topic-waiting": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Delivery to a topic is blocked. The flag is `topic-waiting:TOPIC`.",
    advice: "find the cause in the agent's log, or at its HTTP endpoint /tasks",
  },
  "topic-one-replica": {
    severity: "note",
    hidesLines: "no",
    summary: "A topic has only one replica. The flag is `topic-one-replica:TOPIC`.",
    advice: MORE_REPLICAS,
  },
  "topic-min-insync-1": {
    severity: "note",
    hidesLines: "no",
    summary:
      "A topic has `min.insync.replicas=1`, so a single replica can acknowledge a write. The flag is `topic-min-insync-1:TOPIC`.",
    advice: MORE_REPLICAS,
  },
  "more-topic-flags": {
    severity: "note",
    hidesLines: "no",
    summary:
      "Some topic flags do not fit into the status. Blocked topics are listed first. The flag is `more-topic-flags:N`.",
    advice: SEE_TASKS,
  },
  "worst-truncated": {
    severity: "note",
    hidesLines: "no",
    summary: "Some tasks with problems do not fit into the status.",
    advice: SEE_TASKS,
  },
} as const satisfies Record<string, ProblemDefinition>;

/** Problems of any kind of task. */
const TASK = {
  "task-start-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The task cannot start.",
    message: ({ reason }: Reason) => `Cannot start the task: ${reason}`,
    advice: SEE_LOG,
    isInputDown: true,
  },
  "message-shipping-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "An unexpected error blocks a journal or syslog entry.",
    message: ({ reason }: Reason) =>
      `Cannot ship any more messages for now: ${reason}; it is tried again, and nothing is skipped`,
    advice: "report this as a bug, with the stack trace from the agent's log",
    isInputDown: true,
  },
  "internal-error": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A bug in the agent blocks one file. The agent retries, and other files are not affected.",
    message: ({ path, reason }: AtPath & Reason) =>
      `Cannot read ${path} because of an internal error: ${reason}`,
    advice: "report this as a bug, with the stack trace from the agent's log",
  },
  "cpu-limited": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "An entry has spent nearly all its time on its rules for 15 seconds or more. Its lines are delayed, and other entries continue. This clears when the backlog is shipped.",
    message: () =>
      "Limited by CPU: the entry spends nearly all its time on its rules, so its lines are delayed",
    advice:
      "use fewer or simpler regular expressions, exclude lines that you don't need, lower maxLineBytes, or give the agent more CPU",
    isFixedInConfig: true,
  },
  "rule-worker-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The worker thread for an entry's rules cannot start, or has crashed. Nothing is skipped.",
    message: ({ path, reason }: AtPath & Reason) =>
      `Cannot apply the rules to ${path}: ${reason}; it is tried again, and nothing is skipped`,
    advice: "check the agent's memory and thread limits (MemoryMax=, TasksMax=), or lower maxLineBytes",
  },
  "more-problems": {
    severity: "note",
    hidesLines: "no",
    summary: "A task has more problems than the status lists.",
    message: ({ count }: { count: number }) => `And ${count} problems more`,
    advice: SEE_LOG_FOR_REST,
  },
  "more-topics-waiting": {
    severity: "note",
    hidesLines: "no",
    summary: "A task has more blocked topics than the status lists.",
    message: ({ count }: { count: number }) => `And ${count} topics more are blocked`,
    advice: SEE_LOG_FOR_REST,
  },
} as const satisfies Record<string, ProblemDefinition>;

const FILES = {
  "file-permission-denied": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The agent's user has no permission to read a file.",
    message: fileError,
    advice: FILE_PERMISSIONS,
  },
  "folder-permission-denied": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The agent's user has no permission to list a directory.",
    message: fileError,
    advice: FILE_PERMISSIONS,
  },
  "file-unreadable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A system call on a file failed. The agent retries.",
    message: fileError,
    advice: CHECK_DISK,
  },
  "folder-unreadable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A directory cannot be listed. The agent retries.",
    message: fileError,
    advice: CHECK_DISK,
  },
  "file-read-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Reading an open file failed. The agent retries, and skips nothing.",
    message: ({ path, offset, reason }: AtPath & Reason & { offset: number }) =>
      `Cannot ship ${path} from byte ${offset}: ${reason}; it is tried again, and nothing is skipped`,
    advice: CHECK_DISK,
  },
  "scan-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The scan for an entry's files failed.",
    message: ({ reason }: Reason) => `Cannot scan for files: ${reason}`,
    advice: SEE_LOG,
  },
  "out-of-descriptors": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary: "The process or the system has no file descriptors left.",
    message: fileError,
    advice: RAISE_OPEN_FILES,
  },
  "open-files-limit": {
    severity: "warning",
    hidesLines: "no",
    summary: "More files have unread data than can be open at once, so they are read in turns.",
    message: (p: { waiting: number; limit: number; isSystemLimit: boolean }) =>
      `Cannot hold every file open: ${p.waiting} waiting, and the limit is ${p.limit}${p.isSystemLimit ? " because the system has no file descriptors left" : " (openFilesMax)"}`,
    advice: RAISE_OPEN_FILES,
  },
  "not-a-regular-file": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary:
      "A path is a directory, FIFO, socket or device. This hides lines only if the entry names a directory or a FIFO without a wildcard.",
    message: (params: FileError & Harmless) => fileError(params),
    advice: FIX_PATH,
    isFixedInConfig: true,
  },
  "kernel-file": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A path is on a virtual file system such as /proc or /sys.",
    message: fileError,
    advice: FIX_PATH,
    isFixedInConfig: true,
  },
  "symlink-loop": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The symlinks in a path form a loop.",
    message: fileError,
    advice: FIX_PATH,
    isFixedInConfig: true,
  },
  "path-not-allowed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file, or the target of a symlink, is outside `allow`.",
    message: fileError,
    advice: "add the path to allow: in the agent config, or leave it out with excludePaths",
    isFixedInConfig: true,
  },
  "network-mount": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A path is on a network mount.",
    message: fileError,
    advice: "set networkMounts: true in the agent config, or remove the entry",
    isFixedInConfig: true,
    hasAdviceInMessage: true,
  },
  "own-output": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "The glob matches a file that the agent itself writes. The file is skipped to prevent a feedback loop. Loops through a pipe, a container runtime or Kafka are not detected.",
    message: ({ path, reason }: AtPath & Reason) =>
      `Not shipped: ${path} is ${reason}, so its lines would go round in a loop`,
    advice: "narrow the glob, or exclude the file with excludePaths",
    isFixedInConfig: true,
  },
  "binary-files-skipped": {
    severity: "note",
    hidesLines: "no",
    summary:
      "The glob matches [binary system files](../guides/collect-files.md#binary-files), such as `wtmp` or `lastlog`. They have no lines, and are skipped.",
    message: ({ paths }: { paths: string; count: number }) => `Skipped binary system files: ${paths}`,
    advice: "no action is needed; to remove this note, exclude the files with excludePaths",
  },
  "entries-overlap": {
    severity: "warning",
    hidesLines: "no",
    summary: "An earlier entry already ships a matching file.",
    message: ({ path, more, reason }: AtPath & Reason & { more: number }) =>
      `Cannot ship ${more === 0 ? path : `${path} and ${more} more`}: ${reason}`,
    advice: "narrow one of the two globs",
    isFixedInConfig: true,
  },
  "too-many-files": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The glob matches more files than the limit for one entry.",
    message: ({ limit }: { limit: number }) => `Cannot ship every file: more than ${limit} paths match`,
    advice: NARROW_PATTERN,
    isFixedInConfig: true,
  },
  "too-many-folders": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The glob covers more directories than the limit for one scan.",
    message: ({ limit }: { limit: number }) =>
      `Cannot scan every directory: the glob leads to more than ${limit} directories`,
    advice: NARROW_PATTERN,
    isFixedInConfig: true,
  },
  "folder-too-deep": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A directory is nested deeper than the limit for a scan.",
    message: ({ path, limit }: AtPath & { limit: number }) =>
      `Cannot scan ${path}: it is more than ${limit} directories deep`,
    advice: "move the logs to a higher directory, or exclude this one with excludePaths",
    isFixedInConfig: true,
  },
  "name-not-utf8": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The name of a file or directory is not valid UTF-8.",
    message: ({ path, isFolder }: AtPath & { isFolder: boolean }) =>
      `Cannot ${isFolder ? "scan" : "ship"} ${path}: its name is not valid UTF-8`,
    advice: "rename the file or directory",
  },
  "unescaped-wildcard": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file name contains wildcard characters, and the entry's path does not escape them.",
    message: ({ reason }: Reason) => `Cannot find a file: ${reason}`,
    advice: "escape the wildcard characters in the entry's path",
    isFixedInConfig: true,
    hasAdviceInMessage: true,
  },
  "wrong-encoding": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file is clearly not in the entry's encoding.",
    message: ({ path, encoding, found, reason }: AtPath & Reason & { encoding: string; found: string }) =>
      `Cannot read ${path} as ${encoding}: its text is in ${found}, ${reason}`,
    advice: "set the entry's encoding to that of the file",
    isFixedInConfig: true,
    hasAdviceInMessage: true,
  },
  "archive-not-shipped": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "The glob of `run --once` matches a compressed file that is not a rotated copy of a log that the agent follows.",
    message: ({ path }: AtPath) =>
      `Not shipped: ${path} is compressed; ship it with --archives or "archives": true, or narrow the glob`,
    advice: 'ship the file with --archives or "archives": true, or narrow the glob',
    hasAdviceInMessage: true,
  },
  "archive-skipped": {
    severity: "warning",
    hidesLines: "no",
    summary: "A new compressed file matches an entry without `archives`, and is not a rotated log.",
    message: ({ path }: AtPath) =>
      `Not shipped: ${path} is compressed, and its entry does not have "archives": true`,
    advice: 'set "archives": true to ship compressed files, or list them in excludePaths',
    isFixedInConfig: true,
  },
  "archive-incomplete": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file that `archives` selects is truncated or damaged, and has not changed for 20 seconds.",
    message: ({ path }: AtPath) => `Not shipped: the archive ${path} is incomplete or damaged`,
    advice: "deliver the file again, or delete it, which is recorded as a loss",
  },
  "archive-unsupported": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "An entry with `archives` matches a compressed file whose format or name is not supported.",
    message: ({ path, reason }: AtPath & Reason) => `Not shipped: ${path} is ${reason}`,
    advice: "deliver single files as .gz, .zst or .br, and list other archives in excludePaths",
  },
  "buffer-without-entry": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "At the end of `run --once` or a final stop, the disk buffer has lines of a removed entry or sink.",
    message: (_: Record<string, never>) =>
      "the lines are in the disk buffer; restore their entry and its sink to ship them",
    advice: "restore the entry and its sink",
    hasAdviceInMessage: true,
  },
  "docker-local-driver": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file is in the binary format of Docker's `local` logging driver, and is not shipped.",
    message: ({ path }: AtPath) =>
      `Cannot ship ${path}: it is in the binary format of Docker's "local" logging driver`,
    advice:
      "run the container with the json-file or journald logging driver, or exclude the file with excludePaths",
  },
  "no-topic-for-file": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file's topic cannot be derived from its path, or the entry has too many topics.",
    message: ({ path, reason }: AtPath & Reason) => `Cannot ship ${path}, its lines wait: ${reason}`,
    advice: "change the entry's pathPattern or topic, or exclude the file with excludePaths",
    isFixedInConfig: true,
  },
  "kubernetes-unavailable": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "The agent cannot watch its node's pods. New pods' lines wait if a rule needs their metadata, and are otherwise shipped without it.",
    message: ({ reason }: Reason) => `Cannot watch pods, so new pods have no metadata: ${reason}`,
    advice:
      "check that the API server is reachable, and that the agent's service account may list and watch pods",
  },
  "kubernetes-metadata-incomplete": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "The agent cannot watch namespaces or its node, or doesn't find one. The last known values apply. Without any, lines wait if a rule needs them.",
    message: ({ kind, reason }: Reason & { kind: string }) =>
      `Cannot get current ${kind} metadata: ${reason}`,
    advice:
      "check that the agent's service account may list and watch namespaces and nodes (in the Helm chart, set rbac.namespaces and rbac.nodes)",
  },
  "pod-not-found": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "A pod has a log, but the API server doesn't list it on this node. It may have been deleted before the agent saw it, or be a static pod without a mirror pod.",
    message: ({ pod, node }: { pod: string; node: string }) =>
      `The API server lists no pod ${pod} on node ${node}, so it has no metadata`,
    advice:
      "a pod that came and went while the API server was unreachable stays unknown, so list it in kubernetes.shipUnknown or kubernetes.discardUnknown if its lines wait; for a static pod, check that the kubelet can create its mirror pod; if this affects all pods, set kubernetes.nodeName in the agent config",
  },
  "waiting-for-metadata": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "Lines stay on the host, because the entry's rules need pod or container metadata that is unknown. They are lost a day after their log is deleted.",
    message: ({ path, files, bytes }: AtPath & { files: number; bytes: number; pod?: string }) =>
      `${bytes} bytes of ${path}${files > 1 ? ` and ${files - 1} more` : ""} wait for the metadata that the entry's rules need`,
    advice:
      'if the pod is deleted, add its directory\'s name (NAMESPACE_POD_UID) to the entry\'s kubernetes.shipUnknown or kubernetes.discardUnknown; otherwise fix the cause that the entry\'s other problems name, or set "missingMetadata": "ship" to send all waiting lines without those rules',
  },
  "volume-not-mounted": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "A pod's volume is mounted on the node, but not in the agent's container. Its files are not shipped.",
    message: ({ pod, path, reason }: AtPath & Reason & { pod: string }) =>
      `Cannot read ${path} of pod ${pod}: ${reason}`,
    advice:
      "check kubernetes.kubeletDir, and mount its pods directory with mountPropagation: HostToContainer",
  },
  "volume-unsupported": {
    severity: "warning",
    hidesLines: "permanently",
    summary: "The agent cannot tell where a selected pod's files are on the node. They are not shipped.",
    message: ({ pod, path, reason }: AtPath & Reason & { pod: string }) =>
      `Cannot read ${path} of pod ${pod}: ${reason}`,
    advice: "write the logs to an emptyDir or a persistent volume claim, or narrow the entry's selector",
  },
  "volume-missed": {
    severity: "warning",
    hidesLines: "permanently",
    summary:
      "A selected pod exited before the agent read its volume, as a Job does that runs while the agent is down.",
    message: ({ pod, path }: AtPath & { pod: string }) =>
      `Not shipped: ${path} of pod ${pod}, which exited before the agent read its volume`,
    advice:
      "a claim's files are shipped when a selected pod mounts it again; delete the pod to clear this warning",
  },
  "symlink-refused": {
    severity: "warning",
    hidesLines: "permanently",
    summary: "A symlink leads out of a pod's volume, or the entry does not follow symlinks.",
    message: ({ path, reason }: AtPath & Reason) => `Not shipped: ${path} ${reason}`,
    advice: "name the file itself in the entry, or exclude the link with excludePaths",
  },
  "invalid-pod-hint": {
    severity: "warning",
    hidesLines: "no",
    summary: "A pod's annotation names an unknown preset, and is ignored.",
    message: ({ pod, preset }: { pod: string; preset: string }) =>
      `An annotation of pod ${pod} names the unknown preset ${JSON.stringify(preset)}`,
    advice:
      "correct the pod's logagent/multiline or logagent/parser annotation, or add the parser to kubernetes.parsers",
  },
  "pod-hint-ignored": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "A pod has an annotation such as `logagent/multiline: java`, but its lines are shipped as if it had none. Usually `kubernetes.hints` is off.",
    message: ({
      pod,
      pods,
      annotation,
      reason,
    }: Reason & { pod: string; pods: number; annotation: string }) =>
      `The annotation ${annotation} of pod ${pod} is ignored, because ${reason}${pods > 1 ? ` (${pods} pods have ignored annotations)` : ""}`,
    advice: 'set "kubernetes": {"hints": true} in the entry, or correct or remove the annotation',
  },
  "docker-config-unreadable": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "A Docker container's config file cannot be read. Its lines wait if a rule needs its metadata, and are otherwise shipped without it.",
    message: ({ path }: AtPath) => `Cannot read ${path}, so the container has no metadata`,
    advice: "let the agent's user read the file, and cover it with allow in the agent config",
  },
  "decompression-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A compressed rotated file cannot be decompressed into the data directory.",
    message: ({ path, folder, reason }: AtPath & InFolder & Reason) =>
      `Cannot unpack ${path} into ${folder}: ${reason}`,
    advice: DATA_DIR,
  },
  "deleted-files-at-risk": {
    severity: "error",
    hidesLines: "no",
    summary:
      "Unshipped lines of deleted files do not fit into the disk buffer. They exist only while the agent runs.",
    message: ({ path, bytes, reason }: AtPath & Reason & { bytes: number }) =>
      `Stopping the agent would lose ${bytes} bytes of deleted files, such as ${path}: ${reason}`,
    advice:
      "don't restart the agent; free space in the data directory, or raise deletedFiles.maxBufferBytes and send SIGHUP (systemctl reload logagent)",
  },
  "deleted-file-in-use": {
    severity: "error",
    hidesLines: "permanently",
    summary: "A program still writes to a log file that was deleted. Those lines cannot be read.",
    message: ({ path, isSuspected }: AtPath & { readonly isSuspected?: true }) =>
      isSuspected
        ? `A program was writing to a deleted ${path} when the agent restarted, and its lines are lost if it still does; if it has exited, append an empty line to that path`
        : `A program still writes to a deleted ${path}, and those lines are lost`,
    advice:
      "restart the program or signal it to reopen its log; in logrotate, send that signal in postrotate and set delaycompress",
  },
  "waiting-for-older-file": {
    severity: "note",
    hidesLines: "no",
    summary:
      "A file is not read until an older file of the same log is finished, which keeps the lines in order.",
    message: ({ path, older }: AtPath & { older: string | undefined }) =>
      `${path} is not read until ${older ?? "its rotated files"} ${older === undefined ? "are" : "is"} finished`,
    advice: "wait for the backlog to be shipped, or raise the entry's rateLimit",
  },
  "skip-not-stored": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "The agent cannot store the range that `rateLimit.maxBacklogBytes` would skip, so the lines wait.",
    message: ({ reason }: { reason: string }) =>
      `Cannot store a skipped range, so the backlog grows: ${reason}`,
    advice: "free disk space in the agent's data directory, or fix its permissions",
  },
  "possibly-rotated-file": {
    severity: "warning",
    hidesLines: "no",
    summary: "A file may be a rotated log that the agent has never seen. It is not shipped.",
    message: ({ path, log, reason }: AtPath & Reason & { log: string }) =>
      `Not shipped: ${path} may be a rotated ${log} that the agent has never seen, or another program's log; ${reason}`,
    advice:
      "add an entry for the file if you want to ship it, and set the entry's rotated glob so that later ones are shipped",
    isFixedInConfig: true,
  },
} as const satisfies Record<string, ProblemDefinition>;

const JOURNAL = {
  "journal-unreadable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The journal cannot be read.",
    message: ({ reason }: Reason) => `Cannot read the journal: ${reason}`,
    advice: RUN_DOCTOR_FOR_JOURNAL,
    isInputDown: true,
  },
  "journal-partly-unreadable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Some journal files cannot be read.",
    message: ({ reason }: Reason) => `Cannot read all of the journal: ${reason}`,
    advice: RUN_DOCTOR_FOR_JOURNAL,
  },
  "journal-cursor-not-written": {
    severity: "error",
    hidesLines: "no",
    isPositionUnsaved: true,
    summary: "The journal cursor cannot be written. After a crash, messages are duplicated.",
    message: ({ path, reason }: AtPath & Reason) => `Cannot write the cursor to ${path}: ${reason}`,
    advice: DATA_DIR,
  },
} as const satisfies Record<string, ProblemDefinition>;

const SYSLOG = {
  "syslog-listen-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary:
      "The port is in use or privileged, or the host does not have the address. The agent retries, and senders cannot connect until the port opens.",
    message: ({ address, reason }: AtAddress & Reason & { errno: string | undefined }) =>
      `Cannot listen on ${address}: ${reason}`,
    advice:
      "free the port, grant CAP_NET_BIND_SERVICE for a port below 1024, or change the entry's listen address",
    isInputDown: true,
    hasAdviceInMessage: true,
  },
  "syslog-tls-missing": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A `tls://` port has no certificate.",
    message: () => "Cannot speak TLS without a certificate: syslog.tls.cert or syslog.tls.key is not set",
    advice: "set syslog.tls.cert and syslog.tls.key in the agent config, and restart the agent",
    isInputDown: true,
  },
  "syslog-tls-invalid": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A file under `syslog.tls` cannot be used.",
    message: ({ option, path, reason }: AtPath & Reason & { option: string }) =>
      `Cannot use syslog.tls.${option} ${path}: ${reason}`,
    advice: SYSLOG_TLS,
    isInputDown: true,
  },
  "syslog-tls-reload-failed": {
    severity: "error",
    hidesLines: "no",
    summary:
      "The files under `syslog.tls` have changed and cannot be used. The port stays open with the previous certificate.",
    message: ({ reason }: Reason) => `${reason}. The earlier files stay in use`,
    advice: SYSLOG_TLS,
  },
  "syslog-buffer-open-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The disk buffer cannot be opened, so the port stays closed.",
    message: ({ folder, reason }: InFolder & Reason) => `Cannot open the buffer ${folder}: ${reason}`,
    advice: DATA_DIR,
    isInputDown: true,
  },
  "syslog-buffer-read-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The disk buffer cannot be read. The agent retries.",
    message: ({ folder, reason }: InFolder & Reason) => `Cannot read the buffer ${folder}: ${reason}`,
    advice: "check the disk of the agent's data directory",
  },
  "syslog-buffer-write-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The disk buffer cannot be written.",
    message: ({ folder, protocol, reason }: InFolder & Reason & { protocol: string }) =>
      `Cannot write to ${folder}: ${reason}. ${effectOnSenders(protocol)} until writes succeed`,
    advice: DATA_DIR,
  },
  "syslog-offset-not-written": {
    severity: "error",
    hidesLines: "no",
    isPositionUnsaved: true,
    summary: "The buffer's acknowledged offset cannot be written. After a crash, messages are duplicated.",
    message: ({ folder, reason }: InFolder & Reason) =>
      `Cannot save the acknowledged offset in ${folder}: ${reason}`,
    advice: DATA_DIR,
  },
  "syslog-buffer-full": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The disk buffer is full.",
    message: ({ protocol }: { protocol: string }) =>
      `Cannot accept more messages: the buffer is full (bufferBytes). ${effectOnSenders(protocol)} until it drains`,
    advice: "find out why delivery to the topic is slow, or raise the entry's bufferBytes",
    isFixedInConfig: true,
  },
  "syslog-buffer-not-drained": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The buffer of a removed entry cannot be drained.",
    message: ({ folder }: InFolder) => `Cannot drain the buffer ${folder} of a removed entry`,
    advice:
      "fix the task's other problems; to discard the messages instead, stop the agent and delete the buffer directory",
  },
  "syslog-buffer-orphaned": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A buffer contains messages, but its entry is unknown.",
    message: ({ folder, address, reason }: InFolder & AtAddress & Reason) =>
      `Cannot ship the messages for ${address} that remain in ${folder}: ${reason}`,
    advice:
      "add an entry that listens on the buffer's address; to discard the messages instead, stop the agent and delete the buffer directory",
  },
  "syslog-socket-error": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Accepting a connection or receiving a datagram failed.",
    message: ({ action, reason }: Reason & { action: "accept a connection" | "receive a datagram" }) =>
      `Cannot ${action}: ${reason}`,
    advice: "check the process limits (LimitNOFILE=) and the host's network",
  },
  "syslog-too-many-connections": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The port is near its connection limit.",
    message: ({ limit }: { limit: number }) =>
      `Cannot keep more than ${limit} connections open: idle ones are closed, and new ones may be refused`,
    advice: "spread the senders over more ports or more agents",
  },
  "syslog-wrong-count": {
    severity: "warning",
    hidesLines: "no",
    summary: "A sender's octet count did not match its message in the last ten minutes.",
    message: ({ peer }: { peer: string }) =>
      `${peer} sends wrong octet counts, so some of its messages may be split or joined`,
    advice: "configure the sender to count bytes rather than characters, or to use newline framing",
  },
  "syslog-dropped-by-agent": {
    severity: "error",
    hidesLines: "permanently",
    summary: "Datagrams were dropped because the disk buffer was full.",
    message: () => "Cannot keep all datagrams: some were dropped because the disk buffer was full",
    advice: "raise the entry's bufferBytes, or send over TCP",
    isFixedInConfig: true,
  },
  "syslog-dropped-by-kernel": {
    severity: "error",
    hidesLines: "permanently",
    summary: "Datagrams were dropped because the socket's receive buffer was full.",
    message: ({ bufferBytes }: { bufferBytes: number }) =>
      `Cannot keep all datagrams: the kernel dropped some. Send over TCP, or run "sysctl -w net.core.rmem_max=${bufferBytes}" and restart the agent`,
    advice: "raise net.core.rmem_max, or send over TCP",
    hasAdviceInMessage: true,
  },
} as const satisfies Record<string, ProblemDefinition>;

/** Why delivery to a topic or of an exactly-once entry is blocked. The lines stay in their files. */
const SINK = {
  "kafka-unreachable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A broker refuses or drops the connection, or does not respond.",
    message: sinkError,
    advice: "check that the brokers are running and reachable from this host",
  },
  "kafka-name-not-resolved": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A broker's host name cannot be resolved.",
    message: sinkError,
    advice: "check sink.brokers, the brokers' advertised.listeners, and this host's DNS",
  },
  "kafka-tls-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The TLS handshake fails, or a file under `sink.tls` cannot be used.",
    message: sinkError,
    advice: "check the files under sink.tls and the broker's certificate",
  },
  "kafka-login-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "SASL authentication fails.",
    message: sinkError,
    advice: "correct the credentials or the mechanism under sink.sasl",
  },
  "kafka-token-unavailable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The agent cannot get an OAuth token. It retries.",
    message: sinkError,
    advice: "check the token file or the token endpoint under sink.sasl",
  },
  "kafka-not-authorized": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Kafka's ACLs do not allow the agent to write.",
    message: sinkError,
    advice: "grant the missing ACL to the agent's Kafka user",
    hasAdviceInMessage: true,
  },
  "kafka-cluster-mismatch": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The brokers belong to a different cluster than before.",
    message: sinkError,
    advice: "check which cluster sink.brokers points to, and accept it only if it is yours",
    hasAdviceInMessage: true,
  },
  "kafka-quota-exceeded": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "A broker rejects records with `POLICY_VIOLATION`, as Azure Event Hubs does when it throttles. The agent retries.",
    message: sinkError,
    advice:
      "if this persists, raise the service's throughput quota, or check the policies of a proxy in front of it",
  },
  "kafka-request-too-large": {
    severity: "warning",
    hidesLines: "no",
    summary: "A broker or proxy closes the connection on large requests.",
    message: sinkError,
    advice:
      "no action is needed while smaller requests succeed; otherwise raise socket.request.max.bytes on the brokers",
  },
  "topic-not-found": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The topic does not exist, or its name is invalid.",
    message: sinkError,
    advice: "create the topic, or correct its name in the collect config",
    isFixedInConfig: true,
  },
  "partition-unavailable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A partition has no leader, or too few in-sync replicas.",
    message: sinkError,
    advice:
      "check that all brokers are running, and that the partition has a leader and enough in-sync replicas",
  },
  "dead-letters-full": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The dead letter file has reached `sink.maxDeadLetterBytes`.",
    message: sinkError,
    advice: "move or delete the dead letter file; delivery resumes automatically",
    hasAdviceInMessage: true,
  },
  "sink-disk-full": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The disk that holds the file sink's output or the dead letters is full.",
    message: sinkError,
    advice: "free space on that disk; delivery resumes automatically",
  },
  "sink-file-locked": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Another agent is writing to the same output file of the file sink.",
    message: sinkError,
    advice: "give each agent its own sink.path or its own topics",
  },
  "sink-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The sink failed for another reason.",
    message: sinkError,
    advice: SEE_LOG,
  },
  "transactional-id-not-authorized": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Kafka's ACLs do not allow the agent to use its transactional ID.",
    message: sinkError,
    advice: "grant the agent's Kafka user Write and Describe on the transactional ID",
    hasAdviceInMessage: true,
  },
  "transaction-coordinator-unavailable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The transaction coordinator is unavailable, or has not finished the previous transaction.",
    message: sinkError,
    advice:
      "check that all brokers are running, and that there are at least transaction.state.log.replication.factor of them",
  },
  "transaction-failed": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Transactions time out or are fenced, or the cluster does not support them.",
    message: sinkError,
    advice:
      "if this persists, run logagent doctor on the host; docs/guides/exactly-once.md lists the cluster requirements",
  },
  "positions-topic-unusable": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The positions topic is missing, misconfigured or not readable.",
    message: sinkError,
    advice:
      "check that the positions topic exists, has cleanup.policy=compact, and allows the agent Read, Write and DescribeConfigs, or let the agent create it",
  },
  "positions-too-new": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "The positions were written by a newer version of the agent.",
    message: sinkError,
    advice: "upgrade the agent",
    hasAdviceInMessage: true,
  },
} as const satisfies Record<string, ProblemDefinition>;

const DELIVERY = {
  "exactly-once-superseded": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "Another agent with the same agent ID has taken over the exactly-once entries.",
    message: ({ ip }: { ip: string }) =>
      `Cannot ship exactly once: another agent has taken over as ${ip}. This agent resumes when the other one stops`,
    advice: "stop one of the two agents, or set a different ip: on one of them and restart it",
  },
  "lines-too-large": {
    severity: "error",
    hidesLines: "no",
    summary: "The topic rejects lines because they are too large.",
    message: rejection,
    advice:
      "raise the topic's max.message.bytes and run logctl verify --repair, or lower the entry's maxLineBytes for future lines; the rejected lines are in dataDir/dead-letters",
    isFixedInConfig: true,
  },
  "lines-exceed-request-limit": {
    severity: "error",
    hidesLines: "no",
    summary: "Lines are larger than the broker's request size limit.",
    message: rejection,
    advice:
      "raise socket.request.max.bytes on the brokers and run logctl verify --repair, or lower the entry's maxLineBytes for future lines; the rejected lines are in dataDir/dead-letters",
  },
  "lines-rejected": {
    severity: "error",
    hidesLines: "no",
    summary:
      "The topic rejects lines as invalid. For example, a compacted topic rejects records without a key.",
    message: rejection,
    advice:
      "ship to a topic that is not compacted, or exclude the lines; the rejected lines are in dataDir/dead-letters, and logctl verify --repair sends them once their topic accepts them",
  },
} as const satisfies Record<string, ProblemDefinition>;

/** logctl and the console derive these from the keys in the store. */
const FLEET = {
  "agent-offline": {
    severity: "critical",
    hidesLines: "until-fixed",
    summary:
      "A host has a collect config or groups, but no status. Its agent has stopped, has never run, or cannot reach the store. It is a warning if only the watermark waits for the host.",
    message: ({ hasGroups }: { hasGroups: boolean }) =>
      `agent is offline: the host has ${hasGroups ? "groups" : "a collect config"} but no status`,
    advice:
      "start the agent and check its log; if the host is decommissioned, run logctl watermark --dismiss --host AGENT, and delete its collect_config and groups keys",
  },
  "status-stale": {
    severity: "critical",
    hidesLines: "until-fixed",
    summary: "The agent renews its lease, but its status is older than eleven minutes.",
    message: ({ age, limit }: { age: string; limit: string }) =>
      `status is ${age} old, expected at most ${limit}`,
    advice:
      "check the host's clock and the agent's log; the agent may be hung or unable to write to the store",
  },
  "status-unreadable": {
    severity: "critical",
    hidesLines: "until-fixed",
    summary: "The status is not valid.",
    message: ({ reason }: Reason) => `Cannot read the agent's status: ${reason}`,
    advice: "use a logctl that is at least as new as the agent",
  },
  "identity-duplicate": {
    severity: "error",
    hidesLines: "until-fixed",
    summary: "A second agent has written a status under the same agent ID.",
    message: ({ host, pid }: { host: string | undefined; pid: number | undefined }) =>
      `another agent${host === undefined ? "" : ` (hostname ${host}, pid ${pid})`} has the same agent ID`,
    advice: DUPLICATE_IDENTITY,
  },
  "config-refused": {
    severity: "critical",
    hidesLines: "until-fixed",
    summary:
      "The agent rejected its newest collect config, or that of one of its groups. The rejected config keeps its last good value. Other groups still change, but no later entry takes over the files that the rejected config names, because it may redact them. Rollouts count the host as rejecting, so make urgent changes without `--steps`. An invalid `groups` key blocks all changes.",
    message: ({ revision, reason }: Reason & { revision: number }) =>
      `revision ${revision} rejected: ${reason}`,
    advice: "fix the collect config and put it again; logctl put validates it first",
    consoleAdvice: "fix the collect config in the editor, which validates it first",
    isFixedInConfig: true,
  },
  "config-warning": {
    severity: "warning",
    hidesLines: "no",
    summary: "An entry is valid, but probably does not do what was intended.",
    message: ({ revision, reason }: Reason & { revision: number }) => `revision ${revision}: ${reason}`,
    advice: "fix the entry and put the collect config again, or ignore this if it is intended",
    consoleAdvice: "fix the entry, or ignore this if it is intended",
    isFixedInConfig: true,
  },
  "group-conflict": {
    severity: "warning",
    hidesLines: "no",
    summary:
      "Two groups have different entries for the same path. A status lists up to five conflicts, and `logctl explain` shows all.",
    message: ({ path, first, second }: AtPath & { first: string; second: string }) =>
      `groups ${first} and ${second} have different entries for ${path}: the one in ${first} is used`,
    advice:
      "make the two entries identical, or keep the path in only one group; an entry in the host's own collect config overrides both",
    isFixedInConfig: true,
  },
  "group-without-list": {
    severity: "warning",
    hidesLines: "no",
    summary: "A host is in a group that has no collect config.",
    message: ({ group, nearest }: { group: string; nearest: string | undefined }) =>
      `group ${group} has no collect config${nearest === undefined ? "" : `, did you mean ${nearest}?`}`,
    advice: "correct the group name, or put a collect config for the group ([] is enough)",
  },
  "groups-unsupported": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary: "The agent's version does not support groups.",
    message: ({ groups, version }: { groups: string; version: string }) =>
      `${unfollowed(groups)}: version ${version} does not support groups`,
    advice: "upgrade the agent; until then it runs only the host's own collect config",
  },
  "groups-key-layout": {
    severity: "warning",
    hidesLines: "until-fixed",
    summary: "The form of the agent's `store.key` does not support groups.",
    message: ({ groups }: { groups: string }) =>
      `${unfollowed(groups)}: its store.key does not support groups`,
    advice:
      "set store.key to the form /PREFIX/%s/collect_config; until then the agent runs only the host's own collect config",
  },
  "no-matching-file": {
    severity: "warning",
    hidesLines: "no",
    summary: "No file matches an entry's path.",
    message: () => "waiting for file",
    advice: "check the path; no action is needed if the file has not been created yet",
    isFixedInConfig: true,
  },
  "data-lost": {
    severity: "error",
    hidesLines: "no",
    summary:
      "The agent has recorded a [loss](../guides/delivery.md) that is neither withdrawn nor acknowledged. After 24 hours this is a note.",
    message: loss,
    advice:
      "run logagent audit --config FILE on the host, with the agent's config, to list the lost byte ranges; to accept the loss, run logctl watermark --host AGENT --acknowledge REASON",
  },
  "file-truncated": {
    severity: "note",
    hidesLines: "no",
    summary: "A file was truncated or rewritten. Lines written just before that may be lost.",
    message: loss,
    advice: "to rule out loss, rotate by renaming instead of truncating",
  },
  "rate-limited": {
    severity: "warning",
    hidesLines: "no",
    summary: "Console only: an entry is behind because of its `rateLimit`.",
    message: (p: AtPath & TopSender & { limit: string | undefined; backlog: string; isCertain: boolean }) =>
      `the rateLimit${p.limit === undefined ? "" : ` of ${p.limit}`} ${p.isCertain ? "is" : "may be"} delaying ${p.backlog} of ${p.path}${topSenderText(p)}`,
    advice: "raise or remove the entry's rateLimit",
    isFixedInConfig: true,
  },
  "held-by-limit": {
    severity: "note",
    hidesLines: "no",
    summary: "A log is behind because of its entry's `rateLimit`.",
    message: (p: AtPath & TopSender & { limit: string; backlog: string }) =>
      `the rateLimit of ${p.limit} is delaying ${p.backlog} of ${p.path}${topSenderText(p)}`,
    advice: "find out why it logs so much, or raise the entry's rateLimit",
  },
  "lines-withheld": {
    severity: "note",
    hidesLines: "no",
    summary:
      "Since the agent's tasks started, `sample` or `rateLimit.maxBacklogBytes` has withheld lines. They are not lost while their files are on disk.",
    message: ({ sampled, skipped }: { sampled: number; skipped: number }) =>
      `lines withheld since the tasks started: ${sampled} by sampling, and ${skipped} by a rate limit`,
    advice: "logctl replay --withheld sends those of files; logctl replay history shows if that was done",
  },
  "read-backlog": {
    severity: "warning",
    hidesLines: "no",
    summary: "Console only: the agent is behind although the sink keeps up.",
    message: ({ path, backlog }: { path: string | undefined; backlog: string }) =>
      `${backlog} of ${path ?? "the agent's files"} not read yet, although the sink keeps up`,
    advice: "wait if the backlog is shrinking; otherwise check the agent's CPU usage and the disk's speed",
  },
  "unclean-stop": {
    severity: "note",
    hidesLines: "no",
    summary: "Console only: the agent's previous run did not stop cleanly.",
    message: () => "the agent's previous run did not stop cleanly (a kill, a crash or a power failure)",
    advice:
      "expect some duplicate lines; if the stop was unexpected, check the agent's log and the kernel log",
  },
  unclassified: {
    severity: "warning",
    hidesLines: "until-fixed",
    summary:
      "This version of `logctl` does not know the problem. The agent may report it as an error or a note instead.",
    message: reasonOnly,
    advice: "check the agent's log; a logctl of the same version as the agent may have specific advice",
  },
} as const satisfies Record<string, ProblemDefinition>;

/** Keyed by the headings of the reference page. */
export const PROBLEM_SECTIONS = {
  "Fleet and config": FLEET,
  "The agent as a whole (flags)": AGENT,
  "Any task": TASK,
  Files: FILES,
  Journal: JOURNAL,
  Syslog: SYSLOG,
  Delivery: { ...SINK, ...DELIVERY },
};

const PROBLEMS = { ...FLEET, ...AGENT, ...TASK, ...FILES, ...JOURNAL, ...SYSLOG, ...SINK, ...DELIVERY };

export type ProblemCode = keyof typeof PROBLEMS;
export type FlagCode = keyof typeof AGENT;
export type SinkProblemCode = keyof typeof SINK;

export type ParamsOf<Code extends ProblemCode> = (typeof PROBLEMS)[Code] extends {
  message: (params: infer Params) => string;
}
  ? unknown extends Params
    ? Record<never, never>
    : Readonly<Params>
  : Record<never, never>;

/** A union over the codes: checking `code` narrows `params`. */
export type Problem<Code extends ProblemCode = ProblemCode> = {
  [One in Code]: { readonly code: One; readonly params: ParamsOf<One>; readonly message: string };
}[Code];

export function problem<Code extends ProblemCode>(code: Code, params: ParamsOf<Code>): Problem<Code> {
  const { message, summary } = definitionOf(code);
  return { code, params, message: message?.(params as never) ?? summary };
}

/** The summary without Markdown and without its final period. */
export function plainSummary(code: ProblemCode): string {
  return definitionOf(code)
    .summary.replace(/\[([^\]]+)\]\([^)]+\)/g, "$1")
    .replace(/`|\.$/g, "");
}

export function definitionOf(code: ProblemCode): ProblemDefinition {
  return PROBLEMS[code];
}

type Occurrence = Pick<Problem, "code"> & { readonly params?: ProblemParams };

export function mayHideLines({ code, params }: Occurrence): boolean {
  return definitionOf(code).hidesLines !== "no" && params?.isHarmless !== true;
}

export function holdsWatermark(one: Occurrence): boolean {
  return mayHideLines(one) && definitionOf(one.code).hidesLines === "until-fixed";
}

/** False for a code that only a newer agent knows. */
export function isProblemCode(code: string): code is ProblemCode {
  return Object.hasOwn(PROBLEMS, code);
}

/** 0 is the worst. */
export function severityRank(severity: Severity): number {
  return SEVERITIES.indexOf(severity);
}

export function messagesOf(problems: readonly { readonly message: string }[]): string[] {
  return problems.map(({ message }) => message);
}

/** A status flag with a message. */
export type Condition = Problem<FlagCode>;

type TopSender = { readonly name?: string; readonly percent?: number };

function topSenderText({ name, percent }: TopSender): string {
  return name === undefined ? "" : `; ${name} uses ${percent}% of the limit`;
}

/** Why the store denies an agent one of its own keys. The role of 0.1.0 covers only the list and the status. */
export const OUTDATED_ROLE =
  "The agent's store user has no permission for this key; run logctl fleet enroll for this host again";

/**
 * Every problem that an agent reports or that logctl derives from its status.
 *
 * Codes and parameter names are a released interface. Messages and advice are for people and may be reworded, with one exception: the
 * logctl of the first releases recognizes an `isInputDown` problem by the first words of its message (rollout-gates.test.ts).
 * docs/reference/problems.md is generated from this table by `npm run generate`.
 */

/** Worst first. */
const SEVERITIES = ["critical", "error", "warning", "note"] as const;
export type Severity = (typeof SEVERITIES)[number];

/** The parameter `reason` is free text for people, such as the message of a system error. Programs use the other parameters. */
export type ProblemParams = Readonly<Record<string, string | number | boolean | undefined>>;

export interface ProblemDefinition {
  readonly severity: Severity;
  /** What the code means. Also the default `message`. */
  readonly summary: string;
  readonly message?: (params: never) => string;
  readonly advice: string;
  /** Replaces advice that names a logctl command for which the console has its own controls. */
  readonly consoleAdvice?: string;
  /** The fix is a change to the collect config, so the console links to the editor. */
  readonly isFixedInConfig?: true;
  /** The entry ships nothing from its input. This fails a rollout's sink gate. */
  readonly isInputDown?: true;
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
/** `error` is a Kafka error name or an errno. `reason` is the sink's complete message, which names the topic and the broker. */
interface SinkError extends Reason {
  readonly topic: string | undefined;
  readonly error: string | undefined;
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

const DATA_DIR = "free space on the disk of its dataDir, or let the agent write there";
const SEE_TASKS = "get the full list from the agent's HTTP endpoint /tasks";
const SEE_LOG = "the message names the cause, and the agent's log has the details";
const RUN_DOCTOR_FOR_JOURNAL =
  "run logagent doctor on its server: it checks the journal's folder, the permissions and journalctl";
const PORT_RETRIES = "the agent keeps trying, and senders are refused until the port opens";
const SYSLOG_TLS = "fix the certificate under syslog.tls in the agent's config";
const DUPLICATE_IDENTITY =
  "if one of them has a new address, put a config under that; otherwise set ip: on one of them, and restart it";
const NARROW_PATTERN = "narrow the pattern, or split it into several entries";
const FIX_PATH = "correct the path, or leave it out of the pattern by excludePaths";
const FILE_PERMISSIONS = "let the agent's user read it, by a group or an ACL";
const CHECK_DISK = "check the disk and its mount; the agent keeps trying";

const reasonOnly = ({ reason }: Reason) => reason;
const sinkError: (params: SinkError) => string = reasonOnly;
const fileError = ({ action, path, target, reason }: FileError) =>
  `Cannot ${action} ${path}${target === undefined ? "" : ` (it leads to ${target})`}: ${reason}`;
// Keep this wording: older versions of logctl match it.
const rejection = ({ topic, reason }: Rejection) => `Topic ${topic} refuses lines for good: ${reason}`;
const unfollowed = (groups: string) =>
  `it does not follow ${groups.includes(",") ? "groups" : "group"} ${groups}`;
const effectOnSenders = (protocol: string) => (protocol === "udp" ? "Datagrams are dropped" : "Senders wait");

function loss({ path, from, bytes, isFile, reason, at }: Loss): string {
  const unknown = isFile ? `what ${path} had behind byte ${from}, if anything` : `from ${path}`;
  const what = bytes === undefined ? unknown : `${bytes} bytes of ${path}`;
  return `lost ${what}: ${reason}, noticed ${at} (logagent audit tells all)`;
}

/** Problems of the whole agent. A status lists their codes under `flags`. */
const AGENT = {
  "identity-awaited": {
    severity: "warning",
    summary:
      "Another lease holds the agent's status key and has not been renewed yet. After a kill and a lost data folder, that is its own previous run.",
    message: ({ ip }: { ip: string }) =>
      `The status key of ${ip} is still held, perhaps by a run that was killed`,
    advice:
      "wait until that lease ends, and keep its identity: the agent reports a conflict if the holder is alive",
  },
  "identity-conflict": {
    severity: "error",
    summary: "Another agent has the same identity and holds the status key.",
    advice: DUPLICATE_IDENTITY,
  },
  "identity-contested": {
    severity: "error",
    summary: "This agent holds the status key, and another agent has the same identity.",
    message: ({ ip }: { ip: string }) => `Another agent also goes by ${ip}`,
    advice: DUPLICATE_IDENTITY,
  },
  "identity-not-written": {
    severity: "error",
    summary: "`identity.json` in the data folder is out of date.",
    message: reasonOnly,
    advice: DATA_DIR,
  },
  "address-changed": {
    severity: "warning",
    summary:
      "The machine has a [new address](../concepts/identity.md) and still runs the config of the old one.",
    message: ({ address, ip, reason }: AtAddress & Reason & { ip: string }) =>
      `The machine's address is now ${address}. It goes on as ${ip}, because ${reason}`,
    advice: "put a valid config under the new address; delete the old key if it is then shown as absent",
  },
  "address-missing": {
    severity: "warning",
    summary: "The machine has no address of its own.",
    message: ({ ip, reason }: Reason & { ip: string | undefined }) =>
      `Cannot find this machine's address (${reason}): it ${ip === undefined ? "waits for one" : `goes on as ${ip}`}`,
    advice: "check its network, or set ip: in its config",
  },
  "address-shared": {
    severity: "note",
    summary: "The agent runs the config of an address that every machine has, such as 127.0.0.1.",
    message: ({ ip }: { ip: string }) =>
      `It goes by ${ip}, which every machine has, because a config lies there`,
    advice: "nothing on a single machine; in a fleet, give each machine a config and delete this one",
  },
  "own-config-unused": {
    severity: "warning",
    summary: "The agent runs the config of a shared address, although its own address has one too.",
    message: ({ address, ip }: AtAddress & { ip: string }) =>
      `The machine's address is ${address}. It runs the config of ${ip}, and not its own`,
    advice: "delete one of the two configs",
  },
  "another-machine": {
    severity: "note",
    summary: "The data folder comes from [another machine](../concepts/identity.md#clones).",
    message: ({ ip }: { ip: string | undefined }) =>
      `Its data folder comes from another machine${ip === undefined ? "" : `, ${ip}`}. Its files have got new ids`,
    advice: "nothing if it is a clone; if it replaces that machine, move the config to it",
  },
  "groups-not-readable": {
    severity: "warning",
    summary:
      "The agent's [login](../guides/store/authentication.md#agents) may not read the groups, so it runs only its own list.",
    message: () => "Its login may not read the keys of groups",
    advice: "run logctl fleet enroll for it again; it then picks up its groups within five minutes",
  },
  "positions-vanished": {
    severity: "warning",
    summary: "The [exactly-once](../guides/exactly-once.md) positions topic has lost positions.",
    message: ({ files }: { files: number }) =>
      `Its positions topic had lost the positions of ${files} of its files. It went on from its checkpoints`,
    advice:
      "expect a few lines twice, and find out who deleted its positions topic; a restart clears the flag",
  },
  "silent-since-change": {
    severity: "warning",
    summary:
      "The agent has shipped [nothing since its config changed](../guides/rollouts.md#a-host-that-falls-silent). The next line clears this, or else an hour does.",
    message: () => "It shipped lines steadily until its config changed, and none since",
    advice: "see logctl explain for it; logctl rollout undo rolls a change back",
    consoleAdvice: "look at its last change in the history, under Change, and undo it there",
  },
  "kafka-throttled": {
    severity: "warning",
    summary:
      "Kafka [throttles the agent](../troubleshooting/kafka.md#quotas) because a quota is exceeded. Lines are delayed, not lost. This clears 30 s after the throttling ends.",
    message: ({ clientId }: { clientId: string }) =>
      `Kafka throttles client id ${clientId}: a quota is exceeded`,
    advice: `raise the quota, or set sink.clientId to logagent-\${ip} in its config, because agents with the same client id share one quota`,
  },
  "folder-lock-weak": {
    severity: "warning",
    summary: "The lock on the data folder would not keep a second container out.",
    message: ({ folder, reason }: InFolder & Reason) =>
      `A second container could use ${folder} too: ${reason}`,
    advice: "install flock (util-linux or BusyBox), and keep dataDir on a local disk with free space",
  },
  "http-not-served": {
    severity: "warning",
    summary: "The agent cannot listen on its `http:` address.",
    message: reasonOnly,
    advice: "free that address, or change http: in its config; lines are shipped meanwhile",
  },
  "store-older-than-config": {
    severity: "error",
    summary: "The store has lost its history, or is a different store.",
    advice: "put its config again, or put [] to stop its tasks: the store has lost it, or is another one",
  },
  "config-from-disk": {
    severity: "warning",
    summary: "The store has not responded since the start, or its config was refused.",
    advice: "its last good config runs: check that it reaches the store, or put a config that it accepts",
  },
  "config-not-written": {
    severity: "error",
    summary: "The last good config on disk is out of date.",
    advice: DATA_DIR,
  },
  "checkpoints-not-written": {
    severity: "error",
    summary: "Checkpoints cannot be written. After a crash, the lines since the last one arrive twice.",
    advice: DATA_DIR,
  },
  "checkpoints-lost": {
    severity: "warning",
    summary: "The checkpoints were damaged when the agent started.",
    advice: "expect lines twice, because every file is read again; check the disk",
  },
  "memory-above-limit": {
    severity: "error",
    summary:
      "The agent is above its [memory limit](../troubleshooting/disk-and-memory.md#memory) even without reading.",
    advice: "raise memory.max: more files are held than fit into it",
  },
  "memory-stops-reading": {
    severity: "warning",
    summary: "Reading is paused by the memory limit.",
    advice: "raise memory.max if this persists",
  },
  "memory-limits-reading": {
    severity: "note",
    summary: "Reading is slowed down by the memory limit.",
    advice: "nothing: it reads less and loses nothing; memory.max is the limit",
  },
  "topic-waiting": {
    severity: "error",
    summary: "A topic accepts no records. The flag is `topic-waiting:TOPIC`.",
    advice: "see the problems of its tasks: the topic accepts no records",
  },
  "topic-one-replica": {
    severity: "note",
    summary: "A topic has one replica. The flag is `topic-one-replica:TOPIC`.",
    advice: "give the topic more replicas if its lines must survive the loss of a broker",
  },
  "topic-min-insync-1": {
    severity: "note",
    summary: "One replica is enough for an acknowledgement. The flag is `topic-min-insync-1:TOPIC`.",
    advice: "set min.insync.replicas=2 if its lines must survive the loss of a broker",
  },
  "more-topic-flags": {
    severity: "note",
    summary:
      "Further flags of topics are left out; waiting topics come first. The flag is `more-topic-flags:N`.",
    advice: SEE_TASKS,
  },
  "worst-truncated": {
    severity: "note",
    summary: "Not all tasks with problems fit into the status.",
    advice: SEE_TASKS,
  },
} as const satisfies Record<string, ProblemDefinition>;

/** Problems of any kind of task. */
const TASK = {
  "task-start-failed": {
    severity: "error",
    summary: "The task cannot start.",
    message: ({ reason }: Reason) => `Cannot start the task: ${reason}`,
    advice: SEE_LOG,
    isInputDown: true,
  },
  "message-shipping-failed": {
    severity: "error",
    summary: "An unexpected error blocks a journal or syslog entry.",
    message: ({ reason }: Reason) =>
      `Cannot ship any more messages for now: ${reason}; it is tried again, and nothing is skipped`,
    advice: "report it with the stack trace from the agent's log",
    isInputDown: true,
  },
  "internal-error": {
    severity: "error",
    summary: "A bug in the agent blocks one file.",
    message: ({ path, reason }: AtPath & Reason) =>
      `Cannot follow ${path} because of a bug in the agent: ${reason}; report it with the stack from the agent's log`,
    advice: "report it; the agent keeps trying, and other files are not affected",
  },
  "cpu-limited": {
    severity: "warning",
    summary:
      "An entry has spent nearly all its time in its rules for 15 seconds or more. Its lines are late, and other entries go on.",
    message: () =>
      "Limited by CPU: the entry's rules take nearly all its time, so its lines are shipped late",
    advice:
      "use fewer or simpler patterns, exclude lines that you don't need, lower maxLineBytes, or give the agent more CPU; it clears by itself once a backlog is shipped",
    isFixedInConfig: true,
  },
  "rule-worker-failed": {
    severity: "error",
    summary: "The worker thread for an entry's rules cannot start, or has crashed. Nothing is skipped.",
    message: ({ path, reason }: AtPath & Reason) =>
      `Cannot apply the rules to ${path}: ${reason}; it is tried again, and nothing is skipped`,
    advice: "check the agent's limits on memory and threads (MemoryMax=, TasksMax=), or lower maxLineBytes",
  },
  "more-problems": {
    severity: "note",
    summary: "A task has more problems than it lists.",
    message: ({ count }: { count: number }) => `And ${count} problems more`,
    advice: "fix the listed problems first; the agent's log has all of them",
  },
  "more-topics-waiting": {
    severity: "note",
    summary: "More topics of a task wait than it lists.",
    message: ({ count }: { count: number }) => `And ${count} topics more wait`,
    advice: "fix the listed problems first; the agent's log has all of them",
  },
} as const satisfies Record<string, ProblemDefinition>;

const FILES = {
  "file-permission-denied": {
    severity: "error",
    summary: "The agent's user may not read a file.",
    message: fileError,
    advice: FILE_PERMISSIONS,
  },
  "folder-permission-denied": {
    severity: "error",
    summary: "The agent's user may not list a folder.",
    message: fileError,
    advice: FILE_PERMISSIONS,
  },
  "file-unreadable": {
    severity: "error",
    summary: "A system call on a file failed.",
    message: fileError,
    advice: CHECK_DISK,
  },
  "folder-unreadable": {
    severity: "error",
    summary: "A folder cannot be listed.",
    message: fileError,
    advice: CHECK_DISK,
  },
  "file-read-failed": {
    severity: "error",
    summary: "Reading an open file failed. Nothing is skipped.",
    message: ({ path, offset, reason }: AtPath & Reason & { offset: number }) =>
      `Cannot ship ${path} from byte ${offset} on: ${reason}; it is tried again, and nothing is skipped`,
    advice: CHECK_DISK,
  },
  "scan-failed": {
    severity: "error",
    summary: "The scan for an entry's files failed.",
    message: ({ reason }: Reason) => `Cannot look for files: ${reason}`,
    advice: SEE_LOG,
  },
  "out-of-descriptors": {
    severity: "warning",
    summary: "The process or the system has no file descriptors left.",
    message: fileError,
    advice: "raise openFilesMax and LimitNOFILE=",
  },
  "open-files-limit": {
    severity: "warning",
    summary: "More files have data than may be open at once, so they take turns.",
    message: (p: { waiting: number; limit: number; isSystemLimit: boolean }) =>
      `Cannot hold every file open: ${p.waiting} wait for their turn, ${p.limit} may be open at one time${p.isSystemLimit ? ", because the system has no descriptors left" : " (openFilesMax)"}`,
    advice: "raise openFilesMax and LimitNOFILE=",
  },
  "not-a-regular-file": {
    severity: "warning",
    summary: "A path is a folder, FIFO, socket or device.",
    message: fileError,
    advice: FIX_PATH,
    isFixedInConfig: true,
  },
  "kernel-file": {
    severity: "error",
    summary: "A path is on a virtual file system such as /proc or /sys.",
    message: fileError,
    advice: FIX_PATH,
    isFixedInConfig: true,
  },
  "symlink-loop": {
    severity: "error",
    summary: "The symbolic links of a path form a loop.",
    message: fileError,
    advice: FIX_PATH,
    isFixedInConfig: true,
  },
  "path-not-allowed": {
    severity: "error",
    summary: "A file, or the target of a link, is outside `allow`.",
    message: fileError,
    advice: "add the path to allow: in the agent's config, or remove the entry",
    isFixedInConfig: true,
  },
  "network-mount": {
    severity: "error",
    summary: "A path is on a network mount.",
    message: fileError,
    advice: "set networkMounts: true in the agent's config, or remove the entry",
    isFixedInConfig: true,
  },
  "own-output": {
    severity: "warning",
    summary: "The pattern matches a file that the agent writes itself.",
    message: ({ path, reason }: AtPath & Reason) =>
      `Not shipped: ${path} is ${reason}, so its lines would go round in a loop`,
    advice: "narrow the pattern, or leave the file out by excludePaths",
    isFixedInConfig: true,
  },
  "entries-overlap": {
    severity: "warning",
    summary: "An earlier entry already ships a matching file.",
    message: ({ path, more, reason }: AtPath & Reason & { more: number }) =>
      `Cannot ship ${more === 0 ? path : `${path} and ${more} more`}: ${reason}`,
    advice: "narrow one of the two patterns",
    isFixedInConfig: true,
  },
  "too-many-files": {
    severity: "error",
    summary: "The pattern matches more files than an entry may have.",
    message: ({ limit }: { limit: number }) => `Cannot ship every file: more than ${limit} paths match`,
    advice: NARROW_PATTERN,
    isFixedInConfig: true,
  },
  "too-many-folders": {
    severity: "error",
    summary: "The pattern leads to more folders than a scan reads.",
    message: ({ limit }: { limit: number }) =>
      `Cannot look into every folder: the pattern leads to more than ${limit}`,
    advice: NARROW_PATTERN,
    isFixedInConfig: true,
  },
  "folder-too-deep": {
    severity: "error",
    summary: "A folder is nested deeper than a scan goes.",
    message: ({ path, limit }: AtPath & { limit: number }) =>
      `Cannot look into ${path}: it is more than ${limit} folders deep`,
    advice: "move the logs up, or leave the folder out by excludePaths",
    isFixedInConfig: true,
  },
  "name-not-utf8": {
    severity: "error",
    summary: "The name of a file or folder is not valid UTF-8.",
    message: ({ path, isFolder }: AtPath & { isFolder: boolean }) =>
      `Cannot ${isFolder ? "look into" : "ship"} ${path}: its name is not valid UTF-8, expected a name of characters`,
    advice: "rename it",
  },
  "unescaped-wildcard": {
    severity: "error",
    summary: "A file's name contains wildcard characters, and the path does not escape them.",
    message: ({ reason }: Reason) => `Cannot find a file: ${reason}`,
    advice: "escape the wildcard characters in the entry's path",
    isFixedInConfig: true,
  },
  "wrong-encoding": {
    severity: "error",
    summary: "A file is clearly not in the entry's encoding.",
    message: ({ path, encoding, found, reason }: AtPath & Reason & { encoding: string; found: string }) =>
      `Cannot read ${path} as ${encoding}: its text is in ${found}, ${reason}`,
    advice: "set encoding: of the entry to the encoding of the file",
    isFixedInConfig: true,
  },
  "no-topic-for-file": {
    severity: "error",
    summary: "The topic of a file cannot be built from its path, or the entry has too many topics.",
    message: ({ path, reason }: AtPath & Reason) => `Cannot ship ${path}, its lines wait: ${reason}`,
    advice: "change the entry's pathPattern or topic, or leave the file out by excludePaths",
    isFixedInConfig: true,
  },
  "decompression-failed": {
    severity: "error",
    summary: "A compressed rotated file cannot be decompressed into the data folder.",
    message: ({ path, folder, reason }: AtPath & InFolder & Reason) =>
      `Cannot unpack ${path} into ${folder}: ${reason}`,
    advice: DATA_DIR,
  },
  "possibly-rotated-file": {
    severity: "warning",
    summary: "A file may be a rotated log that the agent never saw. It is not shipped.",
    message: ({ path, log, reason }: AtPath & Reason & { log: string }) =>
      `Not shipped: ${path} may be a rotated ${log} that nobody saw, or another program's log; ${reason}`,
    advice: "add the entry that the message names if these lines should be shipped",
    isFixedInConfig: true,
  },
} as const satisfies Record<string, ProblemDefinition>;

const JOURNAL = {
  "journal-unreadable": {
    severity: "error",
    summary: "The journal cannot be read.",
    message: ({ reason }: Reason) => `Cannot read the journal: ${reason}`,
    advice: RUN_DOCTOR_FOR_JOURNAL,
    isInputDown: true,
  },
  "journal-partly-unreadable": {
    severity: "error",
    summary: "Some files of the journal cannot be read.",
    message: ({ reason }: Reason) => `Cannot read all of the journal: ${reason}`,
    advice: RUN_DOCTOR_FOR_JOURNAL,
  },
  "journal-cursor-not-written": {
    severity: "error",
    summary: "The journal cursor cannot be written. After a crash, messages arrive twice.",
    message: ({ path, reason }: AtPath & Reason) => `Cannot write the cursor to ${path}: ${reason}`,
    advice: DATA_DIR,
  },
} as const satisfies Record<string, ProblemDefinition>;

const SYSLOG = {
  "syslog-listen-failed": {
    severity: "error",
    summary: "The port is in use or privileged, or the machine does not have the address.",
    message: ({ address, reason }: AtAddress & Reason & { errno: string | undefined }) =>
      `Cannot listen on ${address}: ${reason}`,
    advice: `do as the message says; ${PORT_RETRIES}`,
    isInputDown: true,
  },
  "syslog-tls-missing": {
    severity: "error",
    summary: "A `tls://` port has no certificate.",
    message: () =>
      "Cannot speak TLS without a certificate: set syslog.tls.cert and syslog.tls.key in the agent's file, and restart it",
    advice: SYSLOG_TLS,
    isInputDown: true,
  },
  "syslog-tls-invalid": {
    severity: "error",
    summary: "A file under `syslog.tls` cannot be used.",
    message: ({ option, path, reason }: AtPath & Reason & { option: string }) =>
      `Cannot use syslog.tls.${option} ${path}: ${reason}`,
    advice: SYSLOG_TLS,
    isInputDown: true,
  },
  "syslog-tls-reload-failed": {
    severity: "error",
    summary: "Changed files under `syslog.tls` cannot be used. The port stays open with the earlier ones.",
    message: ({ reason }: Reason) => `${reason}. The earlier files stay in use`,
    advice: SYSLOG_TLS,
  },
  "syslog-buffer-open-failed": {
    severity: "error",
    summary: "The disk buffer cannot be opened, so the port stays closed.",
    message: ({ folder, reason }: InFolder & Reason) => `Cannot open the buffer ${folder}: ${reason}`,
    advice: DATA_DIR,
    isInputDown: true,
  },
  "syslog-buffer-read-failed": {
    severity: "error",
    summary: "The disk buffer cannot be read.",
    message: ({ folder, reason }: InFolder & Reason) => `Cannot read the buffer ${folder}: ${reason}`,
    advice: "check the disk of its dataDir; the agent keeps trying",
  },
  "syslog-buffer-write-failed": {
    severity: "error",
    summary: "The disk buffer cannot be written.",
    message: ({ folder, protocol, reason }: InFolder & Reason & { protocol: string }) =>
      `Cannot write to ${folder}: ${reason}. ${effectOnSenders(protocol)} until the disk takes more`,
    advice: DATA_DIR,
  },
  "syslog-offset-not-written": {
    severity: "error",
    summary: "The buffer's acknowledged offset cannot be written. After a crash, messages arrive twice.",
    message: ({ folder, reason }: InFolder & Reason) =>
      `Cannot note in ${folder} what is acknowledged: ${reason}`,
    advice: DATA_DIR,
  },
  "syslog-buffer-full": {
    severity: "error",
    summary: "The disk buffer is full.",
    message: ({ protocol }: { protocol: string }) =>
      `Cannot take more messages: the buffer is full (bufferBytes). ${effectOnSenders(protocol)} until the topic takes more`,
    advice: "find out why the topic is slow, or raise bufferBytes of the entry",
    isFixedInConfig: true,
  },
  "syslog-buffer-not-drained": {
    severity: "error",
    summary: "The buffer of a removed entry cannot be shipped to its end.",
    message: ({ folder }: InFolder) =>
      `Cannot finish the buffer of an entry that is removed. To give it up, stop the agent and remove ${folder}`,
    advice: "fix the task's other problems, or remove the folder to discard its messages",
  },
  "syslog-buffer-orphaned": {
    severity: "error",
    summary: "A buffer has messages, and its entry is unknown.",
    message: ({ folder, address, reason }: InFolder & AtAddress & Reason) =>
      `Cannot ship what is left in ${folder}: ${reason}. Add an entry that listens on ${address} to ship it, or stop the agent and remove the folder`,
    advice: "add the entry again, or remove the folder to discard its messages",
  },
  "syslog-socket-error": {
    severity: "error",
    summary: "Accepting a connection or receiving a datagram failed.",
    message: ({ action, reason }: Reason & { action: "accept a connection" | "receive a datagram" }) =>
      `Cannot ${action}: ${reason}`,
    advice: "check the limits of the process (LimitNOFILE=) and the server's network",
  },
  "syslog-too-many-connections": {
    severity: "error",
    summary: "The port is near its limit of connections.",
    message: ({ limit }: { limit: number }) =>
      `Cannot hold more than ${limit} connections: silent ones are closed, and new ones may be refused. Spread the senders over more ports`,
    advice: "spread the senders over more ports or more agents",
  },
  "syslog-wrong-count": {
    severity: "warning",
    summary: "A sender's octet count did not match its message in the last ten minutes.",
    message: ({ peer }: { peer: string }) =>
      `${peer} sends wrong octet counts, so some of its messages may be split or joined`,
    advice: "make the sender count bytes instead of characters, or end its messages with a newline instead",
  },
  "syslog-dropped-by-agent": {
    severity: "error",
    summary: "Datagrams were dropped because the disk buffer was full.",
    message: () =>
      "Cannot keep all datagrams: some found no room in the buffer. Raise bufferBytes, or send over TCP",
    advice: "raise bufferBytes of the entry, or send over TCP",
    isFixedInConfig: true,
  },
  "syslog-dropped-by-kernel": {
    severity: "error",
    summary: "Datagrams were dropped because the socket's receive buffer was full.",
    message: ({ bufferBytes }: { bufferBytes: number }) =>
      `Cannot keep all datagrams: the kernel has dropped some. Send over TCP, or run "sysctl -w net.core.rmem_max=${bufferBytes}" and restart the agent`,
    advice: "raise net.core.rmem_max, or send over TCP",
  },
} as const satisfies Record<string, ProblemDefinition>;

/** Why a topic or an exactly-once entry waits. The lines stay in their files. */
const SINK = {
  "kafka-unreachable": {
    severity: "error",
    summary: "A broker refuses or drops the connection, or does not respond.",
    message: sinkError,
    advice: "check that the brokers run, and that this server reaches them",
  },
  "kafka-name-not-resolved": {
    severity: "error",
    summary: "The name of a broker cannot be resolved.",
    message: sinkError,
    advice: "check sink.brokers, the brokers' advertised.listeners, and this server's DNS",
  },
  "kafka-tls-failed": {
    severity: "error",
    summary: "The TLS handshake fails, or a file under `sink.tls` cannot be used.",
    message: sinkError,
    advice: "fix the certificates under sink.tls, or the broker's",
  },
  "kafka-login-failed": {
    severity: "error",
    summary: "The SASL login fails.",
    message: sinkError,
    advice: "correct the login under sink.sasl",
  },
  "kafka-token-unavailable": {
    severity: "error",
    summary: "No OAuth token can be obtained.",
    message: sinkError,
    advice: "fix the token file or the endpoint under sink.sasl; the agent keeps trying",
  },
  "kafka-not-authorized": {
    severity: "error",
    summary: "The brokers' ACLs do not let the agent write.",
    message: sinkError,
    advice: "grant it the topic: the message names the ACL that is missing",
  },
  "kafka-cluster-mismatch": {
    severity: "error",
    summary: "The brokers belong to a different cluster than before.",
    message: sinkError,
    advice: "check where sink.brokers lead; accept that cluster only if it is yours",
  },
  "kafka-request-too-large": {
    severity: "warning",
    summary: "A broker or proxy closes the connection on large requests.",
    message: sinkError,
    advice: "nothing while smaller requests pass; or raise socket.request.max.bytes",
  },
  "topic-not-found": {
    severity: "error",
    summary: "The topic does not exist, or its name is invalid.",
    message: sinkError,
    advice: "create the topic, or correct its name in the config",
    isFixedInConfig: true,
  },
  "partition-unavailable": {
    severity: "error",
    summary: "A partition has no leader, or too few replicas in sync.",
    message: sinkError,
    advice: "check that all brokers run: the topic has no leader, or too few replicas in sync",
  },
  "dead-letters-full": {
    severity: "error",
    summary: "The file of rejected lines has reached `sink.maxDeadLetterBytes`.",
    message: sinkError,
    advice: "move the file of dead letters away; the topic then continues",
  },
  "sink-disk-full": {
    severity: "error",
    summary: "The disk of the file sink or of the dead letters is full.",
    message: sinkError,
    advice: "free space on that disk; the agent keeps trying",
  },
  "sink-file-locked": {
    severity: "error",
    summary: "Another agent writes the same file of the file sink.",
    message: sinkError,
    advice: "give each agent its own sink.path, or its own topics: the lines wait",
  },
  "sink-failed": {
    severity: "error",
    summary: "Any other error of the sink.",
    message: sinkError,
    advice: SEE_LOG,
  },
  "transactional-id-not-authorized": {
    severity: "error",
    summary: "The brokers' ACLs do not let the agent use its transactional id.",
    message: sinkError,
    advice: "grant it Write and Describe on its transactional id",
  },
  "transaction-coordinator-unavailable": {
    severity: "error",
    summary: "The transaction coordinator is unavailable, or has not finished the previous transaction.",
    message: sinkError,
    advice:
      "check that all brokers run, and that they are enough for transaction.state.log.replication.factor",
  },
  "transaction-failed": {
    severity: "error",
    summary: "Transactions time out or are fenced, or the cluster does not support them.",
    message: sinkError,
    advice:
      "run logagent doctor on its server if this persists; docs/guides/exactly-once.md lists what the cluster needs",
  },
  "positions-topic-unusable": {
    severity: "error",
    summary: "The positions topic is missing, misconfigured or not readable.",
    message: sinkError,
    advice: "do as the message says; its exactly-once entries then continue",
  },
  "positions-too-new": {
    severity: "error",
    summary: "A newer agent has written the positions.",
    message: sinkError,
    advice: "upgrade the agent: a newer one has written its positions",
  },
} as const satisfies Record<string, ProblemDefinition>;

const DELIVERY = {
  "exactly-once-superseded": {
    severity: "error",
    summary: "Another agent with the same identity has taken over the exactly-once entries.",
    message: ({ ip }: { ip: string }) =>
      `Cannot ship exactly once: another agent has taken over as ${ip}. This one goes on when the other is gone`,
    advice: "stop one of the two agents, or set ip: on one of them and restart it",
  },
  "lines-too-large": {
    severity: "error",
    summary: "The topic rejects lines for their size.",
    message: rejection,
    advice: "raise max.message.bytes of the topic, or lower maxLineBytes of the entry",
    isFixedInConfig: true,
  },
  "lines-exceed-request-limit": {
    severity: "error",
    summary: "Lines do not fit into any request that the broker accepts.",
    message: rejection,
    advice:
      "raise socket.request.max.bytes, or lower maxLineBytes; the rejected lines are in dataDir/dead-letters",
  },
  "lines-rejected": {
    severity: "error",
    summary: "The topic rejects lines as invalid, as a compacted topic does without a key.",
    message: rejection,
    advice: "give each line a key, or exclude it; the rejected lines are in dataDir/dead-letters",
  },
} as const satisfies Record<string, ProblemDefinition>;

/** logctl and the console derive these from the keys in the store. */
const FLEET = {
  "agent-offline": {
    severity: "critical",
    summary: "A host has a config or groups, and no status.",
    message: ({ hasGroups }: { hasGroups: boolean }) =>
      `no living agent: there ${hasGroups ? "are groups" : "is a config"} for it, and no status`,
    advice:
      "start it and read its log; if its server is permanently gone, delete its keys groups and collect_config",
  },
  "status-stale": {
    severity: "critical",
    summary: "The agent renews its lease, but its status is older than eleven minutes.",
    message: ({ age, limit }: { age: string; limit: string }) =>
      `its figures are ${age} old, expected ${limit} at most`,
    advice: "read its log: it hangs or cannot write its status; or set the clock of its server",
  },
  "status-unreadable": {
    severity: "critical",
    summary: "The status is not valid.",
    message: ({ reason }: Reason) => `Cannot read its status: ${reason}`,
    advice: "use a logctl as new as the agent",
  },
  "identity-duplicate": {
    severity: "error",
    summary: "A second agent has written a status under the same identity.",
    message: ({ host, pid }: { host: string | undefined; pid: number | undefined }) =>
      `another agent${host === undefined ? "" : ` (host ${host}, pid ${pid})`} has the same identity, set ip: on one of them`,
    advice: DUPLICATE_IDENTITY,
  },
  "config-refused": {
    severity: "critical",
    summary: "The agent refuses its newest config, and keeps running the previous one.",
    message: ({ revision, reason }: Reason & { revision: number }) =>
      `revision ${revision} refused: ${reason}`,
    advice: "correct the config and put it again: logctl put checks it first",
    consoleAdvice: "correct the list: the editor checks it first",
    isFixedInConfig: true,
  },
  "config-warning": {
    severity: "warning",
    summary: "An entry is valid, but probably does not do what was intended.",
    message: ({ revision, reason }: Reason & { revision: number }) => `revision ${revision}: ${reason}`,
    advice: "correct the entry and put the config again, or leave it if it is intended",
    consoleAdvice: "correct the entry, or leave it if it is intended",
    isFixedInConfig: true,
  },
  "group-conflict": {
    severity: "warning",
    summary:
      "Two groups have different entries for one path. A status names five; `logctl explain` shows all.",
    message: ({ path, first, second }: AtPath & { first: string; second: string }) =>
      `groups ${first} and ${second} disagree on ${path}: the entry of ${first} counts`,
    advice:
      "make the two entries the same, or keep the path in one group; an entry in the host's own list overrides both",
    isFixedInConfig: true,
  },
  "group-without-list": {
    severity: "warning",
    summary: "A host is in a group that has no list.",
    message: ({ group, nearest }: { group: string; nearest: string | undefined }) =>
      `group ${group} has no list${nearest === undefined ? "" : `, did you mean ${nearest}?`}`,
    advice: "correct the name, or put a list for the group; [] is one",
  },
  "groups-unsupported": {
    severity: "warning",
    summary: "The agent is too old for groups.",
    message: ({ groups, version }: { groups: string; version: string }) =>
      `${unfollowed(groups)}: version ${version} is too old for groups`,
    advice: "upgrade it; until then it runs only its own list",
  },
  "groups-key-layout": {
    severity: "warning",
    summary: "The agent's `store.key` has no place for groups.",
    message: ({ groups }: { groups: string }) =>
      `${unfollowed(groups)}: its store.key has no place for groups`,
    advice: "give store.key the form /PREFIX/%s/collect_config; until then it runs only its own list",
  },
  "no-matching-file": {
    severity: "warning",
    summary: "No file matches an entry's path.",
    message: () => "waiting for file",
    advice: "check that the path is right; if nothing has logged there yet, wait",
    isFixedInConfig: true,
  },
  "data-lost": {
    severity: "error",
    summary: "The agent has recorded a [loss](../concepts/delivery.md). After 24 hours this is a note.",
    message: loss,
    advice: "run logagent audit on its server: it lists every lost byte with the reason",
  },
  "file-truncated": {
    severity: "note",
    summary: "A file was truncated or rewritten. Lines written just before that may be lost.",
    message: loss,
    advice: "nothing if copytruncate rotates it; rotation by rename loses nothing",
  },
  "sink-slow": {
    severity: "warning",
    summary: "Console only: a line has waited more than ten seconds for its acknowledgement.",
    message: ({ topic, waited }: { topic: string | undefined; waited: string }) =>
      `${topic === undefined ? "the destination" : `topic ${topic}`} is slow: a line has waited ${waited} for it`,
    advice: "check the brokers, and the network from this server to them",
  },
  "rate-limited": {
    severity: "warning",
    summary: "Console only: an entry is behind because of its `rateLimit`.",
    message: (p: AtPath & { limit: string | undefined; backlog: string; isCertain: boolean }) =>
      `its rateLimit${p.limit === undefined ? "" : ` of ${p.limit}`} ${p.isCertain ? "holds" : "may hold"} back ${p.backlog} of ${p.path}`,
    advice: "raise the rateLimit of that entry, or remove it",
    isFixedInConfig: true,
  },
  "read-backlog": {
    severity: "warning",
    summary: "Console only: the agent is behind although the sink keeps up.",
    message: ({ path, backlog }: { path: string | undefined; backlog: string }) =>
      `${backlog} of ${path ?? "its files"} are not read yet, and the destination keeps up`,
    advice: "wait if that shrinks; otherwise check whether the agent lacks CPU or its disk is slow",
  },
  "unclean-stop": {
    severity: "note",
    summary: "Console only: the agent's previous run did not stop cleanly.",
    message: () => "the agent's last run ended without a clean stop, as after a kill, a crash or a power cut",
    advice:
      "it resumed from its checkpoints, so some lines may have arrived twice; if nobody killed it, read its log and the kernel's",
  },
  unclassified: {
    severity: "warning",
    summary: "This version does not know the problem. It is an error if the agent says so.",
    message: reasonOnly,
    advice: "read the agent's log; a logctl of the agent's version may have specific advice",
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

export function definitionOf(code: ProblemCode): ProblemDefinition {
  return PROBLEMS[code];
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

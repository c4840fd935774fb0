/**
 * - `critical`: the agent is dead, or does not do what its config says.
 * - `error`: lines do not leave, or are gone.
 * - `warning`: a person should look.
 * - `note`: as it should be, or past mending; nobody has to act.
 */
export type Severity = "critical" | "error" | "warning" | "note";

/** How bad something is that an agent tells of itself, and what to do about it. */
export interface Advice {
  readonly severity: Severity;
  readonly next: string;
}

type Row = readonly [about: RegExp, severity: Severity, next: string];

/**
 * Every flag and every sentence of a status. The first row that fits counts: reasons stand before what they are reasons for. A
 * flag has the name of its topic behind a colon.
 */
const ADVICE: readonly Row[] = [
  // Groups. The names and paths in these sentences may look like anything below.
  [
    /^groups \S+ and \S+ disagree on /,
    "warning",
    "make the two entries the same, or keep the path in one group; an entry in the host's own list settles it too",
  ],
  [/^group \S+ has no list/, "warning", "correct the name, or put a list for the group; [] is one"],
  [
    /^it does not follow .* too old for groups$/,
    "warning",
    "upgrade it; until then it runs its own list alone",
  ],
  [
    /^it does not follow .* no place for groups$/,
    "warning",
    "give store.key the form /PREFIX/%s/collect_config; until then it runs its own list alone",
  ],

  // The agent as a whole.
  [
    /^no living agent: there are groups/,
    "critical",
    "start it, and read its log; if its server is gone for good, delete its keys groups and collect_config",
  ],
  [
    /^no living agent/,
    "critical",
    "start it, and read its log; if its server is gone for good, delete its config key",
  ],
  [
    /^its figures are .* old/,
    "critical",
    "read its log: it hangs, or cannot write its status; or set the clock of its server",
  ],
  [/^Cannot read its status/, "critical", "use a logctl as new as the agent"],
  [/^revision \d+ refused/, "critical", "correct the config and put it again: logctl put checks it first"],
  [
    /^identity-awaited$/,
    "warning",
    "wait until that lease ends, and keep its identity: it says so if the holder lives",
  ],
  [
    /^identity-(conflict|contested)$|has the same identity/,
    "error",
    "if one of them has a new address, put a config under that; otherwise set ip: on one of them, and restart it",
  ],
  [
    /^store-older-than-config$/,
    "error",
    "put its config again, or put [] to stop its tasks: the store has lost it, or is another one",
  ],
  [
    /^address-changed$/,
    "warning",
    "put a valid config under the new address; delete the old key if it is then shown as absent",
  ],
  [
    /^address-shared$/,
    "note",
    "nothing on a single machine; in a fleet, give each machine a config and delete this one",
  ],
  [
    /^groups-not-readable$/,
    "warning",
    "run logctl fleet enroll for it again; it then takes up its groups within five minutes",
  ],
  [/^silent-since-change$/, "warning", "see logctl explain for it; logctl rollout undo takes a change back"],
  [/^own-config-unused$/, "warning", "delete one of the two configs"],
  [/^address-missing$/, "warning", "look at its network, or set ip: in its config"],
  [
    /^another-machine$/,
    "note",
    "nothing if it is a clone; if it replaces that machine, move the config to it",
  ],
  [/^identity-not-written$/, "error", "free space on the disk of its dataDir, or let the agent write there"],
  [
    /^folder-lock-weak$/,
    "warning",
    "install flock (util-linux or BusyBox), and keep dataDir on a local disk with room",
  ],
  [
    /^http-not-served$/,
    "warning",
    "free that address, or change http: in its config; lines are shipped meanwhile",
  ],
  [
    /^config-from-disk$/,
    "warning",
    "its last good config runs: see whether it reaches the store, or put a config that it does not refuse",
  ],
  [/^config-not-written$/, "error", "free space on the disk of its dataDir, or let the agent write there"],
  [
    /^checkpoints-not-written$/,
    "error",
    "free space on the disk of its dataDir, or let the agent write there",
  ],
  [/^checkpoints-lost$/, "warning", "expect lines twice, for every file is read again; look at the disk"],
  [/^memory-above-limit$/, "error", "raise memory.max: more files are held than fit into it"],
  [/^memory-stops-reading$/, "warning", "raise memory.max, if it does not pass"],
  [/^memory-limits-reading$/, "note", "nothing: it reads less, and loses nothing; memory.max is the limit"],
  [/^config-slip$/, "warning", "correct the entry and put the config again, or leave it if it is meant so"],

  // The journal and syslog. Their sentences speak of rights and certificates too, which are not those of files or of the brokers.
  [
    /^Cannot listen on /,
    "error",
    "do as it says: the port opens by itself then; senders are refused until it does",
  ],
  [
    /^Cannot (speak TLS|use syslog\.tls)/,
    "error",
    "mend the certificate under syslog.tls in the agent's config",
  ],
  [
    /^Cannot (open|read) the buffer /,
    "error",
    "free space on the disk of its dataDir, or let the agent write there",
  ],
  [
    /^Cannot read (all of )?the journal: /,
    "error",
    "run logagent doctor on its server: it checks the journal's folder, the rights and journalctl",
  ],

  // What is lost.
  [
    /^lost what .* if anything: (truncated|shortened|rewritten)/,
    "note",
    "nothing, if copytruncate rotates it; rename and create loses nothing",
  ],
  [/^lost /, "error", "run logagent audit on its server: it names every byte that is gone, and why"],

  [
    /^Not shipped: .* may be a rotated /,
    "warning",
    "add the entry that it names, if its lines are to be shipped; or leave it",
  ],

  // Transactions. Their sentences speak of rights and topics too, which are not those of the lines.
  [
    /^positions-vanished$/,
    "warning",
    "expect a few lines twice; find out who deleted its positions topic. The flag goes with a restart",
  ],
  [
    /^Cannot ship exactly once: another agent/,
    "error",
    "stop one of the two agents, or set ip: on one of them and restart it",
  ],
  [/^Cannot read the position /, "error", "upgrade the agent: a newer one has written its positions"],
  [/TRANSACTIONAL_ID_AUTHORIZATION/, "error", "grant it Write and Describe on its transactional id"],
  [/positions topic /, "error", "do as it says: its exactly-once entries go on by themselves then"],
  [
    /__transaction_state|CONCURRENT_TRANSACTIONS/,
    "error",
    "see whether all brokers run, and whether they are enough for transaction.state.log.replication.factor",
  ],
  [
    /transactional id|INVALID_TRANSACTION_TIMEOUT|has no transactions/,
    "error",
    "run logagent doctor on its server if this lasts; docs/exactly-once.md says what the cluster needs",
  ],

  // The destination.
  [
    /another agent writes this file/,
    "error",
    "give each agent its own sink.path, or its own topics: the lines wait",
  ],
  [/^topic-one-replica:/, "note", "give the topic more replicas, if its lines must outlive a broker"],
  [/^topic-min-insync-1:/, "note", "set min.insync.replicas=2, if its lines must outlive a broker"],
  [/^more-topic-flags:|^worst-truncated$/, "note", "ask the agent's own HTTP for all of them: /tasks"],
  [
    /belongs to cluster |kafka-cluster\.json/,
    "error",
    "see where sink.brokers lead; accept that cluster only if it is yours",
  ],
  [
    /Cannot get a token/,
    "error",
    "mend the token file, or the endpoint under sink.sasl: it goes on by itself",
  ],
  [
    /refuses lines for good.*cuts off a request/,
    "error",
    "raise socket.request.max.bytes, or lower maxLineBytes; the refused lines are in dataDir/dead-letters",
  ],
  [
    /cuts off a request/,
    "warning",
    "nothing, while smaller requests pass; or raise socket.request.max.bytes",
  ],
  [
    /refuses lines for good.*(INVALID_RECORD|CORRUPT_MESSAGE)/,
    "error",
    "give each line a key, or exclude it; the refused lines are in dataDir/dead-letters",
  ],
  [/sink\.createTopics|UNKNOWN_TOPIC/, "error", "create the topic, or correct its name in the config"],
  [/SASL|AUTHENTICATION|AUTHORIZATION/, "error", "correct the login under sink.sasl, or grant it the topic"],
  [
    /certificate|ETLSFILE|\b(CERT|SSL|TLS)_/i,
    "error",
    "mend the certificates under sink.tls, or the broker's",
  ],
  [/maxDeadLetterBytes/, "error", "take the file of dead letters away: the topic goes on by itself"],
  [
    /refuses lines for good/,
    "error",
    "raise max.message.bytes of the topic, or lower maxLineBytes of the entry",
  ],
  [/ENOSPC|no space left/i, "error", "free space on that disk: it goes on by itself"],
  [
    /ECONN|ETIMEDOUT|ENOTFOUND|EHOSTUNREACH|ENETUNREACH|EAI_AGAIN|no answer/,
    "error",
    "see whether the brokers run, and whether this server reaches them",
  ],
  [
    /NOT_ENOUGH_REPLICAS|LEADER|REQUEST_TIMED_OUT/,
    "error",
    "see whether all brokers run: the topic has no leader, or too few replicas in sync",
  ],
  [/^topic-waiting:/, "error", "see what its tasks say: the topic takes nothing"],

  // Files.
  [
    /its lines would go round in a loop/,
    "warning",
    "narrow the pattern, or leave the file out by excludePaths",
  ],
  [
    /, its lines wait: /,
    "error",
    "change the entry's pathPattern or topic, or leave the file out by excludePaths",
  ],
  [/too many open files|^Cannot hold every file open/, "warning", "raise openFilesMax and LimitNOFILE="],
  [/permission denied|EACCES|EPERM/, "error", "let the agent's user read it, by a group or an ACL"],
  [/path that "allow" names/, "error", "add the path to allow: in the agent's config, or take the entry out"],
  [/network mount/, "error", "set networkMounts: true in the agent's config, or take the entry out"],
  [/comes first and ships|another entry ships/, "warning", "narrow one of the two patterns"],
  [/: more than |leads to more than/, "error", "narrow the pattern, or make several entries of it"],
  [/its text is in /, "error", "set encoding: of the entry to what the file is in"],
  [
    /expected a regular file|form a loop/,
    "warning",
    "correct the path, or leave it out of the pattern by excludePaths",
  ],
  [/^Cannot unpack/, "error", "see to the room in the agent's dataDir"],
  [/EIO|it is tried again/, "error", "look at the disk: the file cannot be read there"],
  [/: waiting for file$/, "warning", "see whether the path is right; if nothing has logged there yet, wait"],
  [/^And \d+ problems more/, "note", "ask the agent's own HTTP for all of them: /tasks"],
  // What begins so has failed, whatever it is.
  [/^Cannot /, "error", "do as it says; the agent's log has more about it"],
];

const UNKNOWN: Advice = { severity: "warning", next: "read the agent's log: it has more about it" };

const SEVERITIES: readonly Severity[] = ["critical", "error", "warning", "note"];

/** Of a flag or a sentence; one that a newer agent has made up is a warning. */
export function adviceFor(text: string): Advice {
  const row = ADVICE.find(([about]) => about.test(text));
  return row === undefined ? UNKNOWN : { severity: row[1], next: row[2] };
}

/** 0: the worst. */
export function severityRank(severity: Severity): number {
  return SEVERITIES.indexOf(severity);
}

import { z } from "zod";
import { problemFields } from "./reported-problems.ts";

/** The largest status value: a fleet of thousands writes them into a store with a quota. */
export const STATUS_BYTES_MAX = 16 * 1024;

/** How many losses a status shows; the others are in the agent's loss journal. */
export const STATUS_LOSSES_MAX = 5;

/** How many tasks a status names; the rest shows in the totals and on the agent's own HTTP. */
export const STATUS_WORST_TASKS_MAX = 20;

/** Slips of the config that a status tells; of further ones it says how many there are. */
export const STATUS_WARNINGS_MAX = 5;

/** Conflicts of groups that a status names; `logctl explain` shows all. */
export const STATUS_CONFLICTS_MAX = 5;

/** The largest `accepts`, in bytes of its JSON: an agent with more than that leaves it out. */
export const STATUS_ACCEPTS_BYTES_MAX = 4 * 1024;

/** The longest value of a variable in a status, in characters. */
export const STATUS_VARIABLE_CHARACTERS_MAX = 100;

/**
 * An agent at which nothing happens confirms its figures every ten minutes, and is given another one for it. Older figures
 * under a lease that is renewed are of an agent that hangs, or cannot write.
 */
export const STATUS_AGE_MAX_MS = 660_000;

const count = z.int().min(0);

/** One run of an agent: tells two agents with the same identity apart. */
export const agentInstanceSchema = z.object({
  /** Random, made when the process starts. */
  id: z.string(),
  host: z.string(),
  pid: count,
});

/** One task in trouble, far behind, or without a file. */
export const statusTaskSchema = z.object({
  path: z.string(),
  topic: z.string(),
  /** Number of its entry in the applied config, from 1. Absent: an older agent, or a task that is on its way out. */
  entry: count.optional(),
  /** TaskState; any text, so that a state of a newer agent can be read. */
  state: z.string(),
  /** Size of the files minus what is acknowledged. */
  bytesBehind: count,
  /** Of its oldest byte that was read and not acknowledged; 0 when there is none. Absent: an older agent. */
  oldestUnackedAgeMs: z.number().min(0).optional(),
  /** Reading waits for the entry's `rateLimit`. */
  isHeldByRate: z.boolean().optional(),
  ...problemFields,
});

/** Bytes that nobody can ship any more. */
export const statusLossSchema = z.object({
  path: z.string(),
  from: count,
  /** "unknown": nobody saw how many there were, perhaps none. */
  to: z.union([count, z.literal("unknown")]),
  reason: z.string(),
  /** When it was noticed, ISO 8601 in UTC. */
  at: z.string(),
});

const configFailureSchema = z.object({
  revision: count,
  reason: z.string(),
  /** Of the lists that were refused. */
  digest: z.string().optional(),
  /** Stays the same while the same entries have the same mistakes, wherever they stand in the lists. Absent: an older agent. */
  mistakesDigest: z.string().optional(),
});

/** One of the lists that an agent runs. */
export const statusSourceSchema = z.object({
  /** Absent: its own list. */
  group: z.string().optional(),
  /** mod_revision of the key. */
  revision: count,
  /** The value is that of a rollout, from the staged key. */
  staged: z.literal(true).optional(),
});

/** What the agent holds a collect config against, so that who puts one hears at once what the agent would say. */
export const statusAcceptsSchema = z.object({
  /** Its option `allow`. */
  allow: z.array(z.string()),
  /** By their names in lower case, `hostname` and `ip` among them; null: the value is long, or by its name a secret. */
  variables: z.record(z.string(), z.string().nullable()),
  /** The type of its sink, if that has no transactions. */
  sink: z.string().optional(),
  /** Its option `sink.transactions.positionsTopic`, if that is set. */
  positionsTopic: z.string().optional(),
});

/**
 * The value of `<key's folder>/status`, which an agent writes under its lease: on change, a second after it, and every ten
 * seconds to ten minutes while figures change (an agent at which nothing happens confirms its figures every ten minutes).
 * Readers ignore fields they do not know, so that a newer agent shows in an older `logctl`; hence the objects are not
 * strict.
 */
export const agentStatusSchema = z.object({
  /** Of the logagent package. */
  version: z.string(),
  /** The agent's identity. */
  ip: z.string(),
  /** The machine's address, if `ip: auto` goes by another identity. */
  address: z.string().optional(),
  /** Absent: an agent older than this field. */
  instance: agentInstanceSchema.optional(),
  /** When the process started, ISO 8601 in UTC. */
  startedAt: z.string(),
  /** When the figures were taken, ISO 8601 in UTC, by the agent's clock. */
  asOf: z.string().optional(),
  /** Those in the agent's own file. Absent: the agent follows no groups. It is older, or its keys have no place for them. */
  groups: z.array(z.string()).optional(),
  config: z.object({
    /** mod_revision of the collect config that runs; of several keys, the newest. 0: none yet. */
    applied: count,
    /** Of the lists that run (fleet/host-lists.ts). Absent: none yet, or an agent that knows no groups. */
    digest: z.string().optional(),
    /** The lists that run, in the order in which they count. Absent: its own plain key at `applied`, or none. */
    sources: z.array(statusSourceSchema).optional(),
    /** Paths on which two of its groups disagree; the first group counts. Absent: none. */
    conflicts: z.array(z.object({ path: z.string(), groups: z.tuple([z.string(), z.string()]) })).optional(),
    /** The newest revision that was refused, while the applied one kept running. */
    failed: configFailureSchema.optional(),
    /** What in the applied one most likely does something else than was meant, as sentences. Absent: nothing, or an older agent. */
    warnings: z.array(z.string()).optional(),
  }),
  /** Sums over all tasks; bytes are of the files, newlines included; counters since the start. */
  totals: z.object({
    tasks: count,
    files: count,
    bytesRead: count,
    bytesAcked: count,
    linesAcked: count,
    bytesBehind: count,
    bytesLost: count,
    /** Losses of unknown extent. Absent: an agent older than this field. */
    lossesUnknown: count.optional(),
    /** Failed tries to deliver. Absent: an agent older than this field. */
    sinkErrors: count.optional(),
    /** Of the oldest byte in the agent that was read and not acknowledged; 0 when there is none. */
    oldestUnackedAgeMs: z.number().min(0),
  }),
  /** Lines acknowledged in a second, over the last ten to twenty. Absent: an older agent, or one that has just started. */
  linesPerSecond: z.number().min(0).optional(),
  /** The tasks with problems first, then those furthest behind, then those without a file. */
  worst: z.array(statusTaskSchema).max(STATUS_WORST_TASKS_MAX),
  /** The newest first, those of earlier runs among them. Absent: an agent older than this field. */
  losses: z.array(statusLossSchema).max(STATUS_LOSSES_MAX).optional(),
  /** Names of the collect config's fields that this agent understands. */
  knownFields: z.array(z.string()),
  /** Absent: an older agent, or more than {@link STATUS_ACCEPTS_BYTES_MAX}. */
  accepts: statusAcceptsSchema.optional(),
  /** Problems of the whole agent, as codes of problems.ts ("identity-conflict", "topic-waiting:web"). */
  flags: z.array(z.string()),
  /** A sentence for some of the flags, by flag. */
  details: z.record(z.string(), z.string()).optional(),
});

export type AgentInstance = z.output<typeof agentInstanceSchema>;
export type ConfigFailure = z.output<typeof configFailureSchema>;
export type StatusAccepts = z.output<typeof statusAcceptsSchema>;
export type StatusLoss = z.output<typeof statusLossSchema>;
export type StatusSource = z.output<typeof statusSourceSchema>;
export type StatusTask = z.output<typeof statusTaskSchema>;
export type AgentStatus = z.output<typeof agentStatusSchema>;

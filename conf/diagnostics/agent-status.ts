import { z } from "zod";
import { problemFields } from "./reported-problems.ts";

/** Thousands of agents write their status to a store with a quota. */
export const STATUS_BYTES_MAX = 16 * 1024;

/** The remaining losses are in the agent's loss journal. */
export const STATUS_LOSSES_MAX = 5;

/** The remaining tasks appear in the totals and on the agent's HTTP endpoint. */
export const STATUS_WORST_TASKS_MAX = 20;

/** Further config warnings are only counted. */
export const STATUS_WARNINGS_MAX = 5;

/** `logctl explain` shows all group conflicts. */
export const STATUS_CONFLICTS_MAX = 5;

/** The limit on the JSON size of `accepts`. A larger one is omitted. */
export const STATUS_ACCEPTS_BYTES_MAX = 4 * 1024;

/** Longer variable values are reported as null. */
export const STATUS_VARIABLE_CHARACTERS_MAX = 100;

/**
 * An idle agent refreshes its status every ten minutes, and gets one minute of grace. An older status under a live
 * lease means that the agent hangs or cannot write.
 */
export const STATUS_AGE_MAX_MS = 660_000;

/** A sink is slow if a line has been unacknowledged for longer. */
export const SINK_SLOW_MS = 10_000;

/** A sink that keeps up acknowledges a line within this time. */
export const KEEPS_UP_MS_MAX = 2_000;

/** An older loss is only a note. `logagent audit` still lists it. */
export const LOSS_RECENT_MS = 24 * 3_600_000;

const count = z.int().min(0);

/** Identifies one agent process, to distinguish agents with the same identity. */
const agentInstanceSchema = z.object({
  /** Random, generated at startup. */
  id: z.string(),
  host: z.string(),
  pid: count,
});

/** A task that has problems, is far behind, or has no file. */
const statusTaskSchema = z.object({
  path: z.string(),
  topic: z.string(),
  /** The entry's 1-based number in the applied config. Absent for older agents and for tasks that are stopping. */
  entry: count.optional(),
  /** A TaskState. Any string is accepted, because newer agents may have more states. */
  state: z.string(),
  /** File sizes minus acknowledged bytes. */
  bytesBehind: count,
  /** The age of the oldest unacknowledged byte that was read, or 0. Absent for older agents. */
  oldestUnackedAgeMs: z.number().min(0).optional(),
  /** Reading is throttled by the entry's `rateLimit`. */
  isHeldByRate: z.boolean().optional(),
  /** The limit in words, and the log that it holds back furthest, with its unread bytes. Absent for older agents. */
  heldBy: z
    .object({
      limit: z.string(),
      path: z.string(),
      bytes: count,
      /** For the journal and syslog: the unit or address that has used most of the limit lately. */
      topSender: z.object({ name: z.string(), percent: count }).optional(),
    })
    .optional(),
  ...problemFields,
});

/** Bytes that can no longer be shipped. */
const statusLossSchema = z.object({
  path: z.string(),
  from: count,
  /** "unknown" if the size of the loss is unknown. It may be zero. */
  to: z.union([count, z.literal("unknown")]),
  reason: z.string(),
  /** When the loss was detected (ISO 8601, UTC). */
  at: z.string(),
});

const configFailureSchema = z.object({
  revision: count,
  reason: z.string(),
  /** The digest of the rejected lists. */
  digest: z.string().optional(),
  /** Stable while the same entries have the same errors, regardless of their positions. Absent for older agents. */
  mistakesDigest: z.string().optional(),
});

/** One of the lists that an agent runs. */
const statusSourceSchema = z.object({
  /** Absent for the host's own list. */
  group: z.string().optional(),
  /** The key's mod_revision. */
  revision: count,
  /** The value comes from a rollout's staged key. */
  staged: z.literal(true).optional(),
});

/** What the agent validates a collect config against, so that `logctl put` can run the same checks in advance. */
const statusAcceptsSchema = z.object({
  allow: z.array(z.string()),
  /** An `allow` pattern covers narrower wildcards, as `*.log*` covers `*.log`. Absent for agents before 0.4.0. */
  comparesWildcards: z.boolean().optional(),
  /** Keyed by lower-case name, including `hostname` and `ip`. Null if the value is long or named like a secret. */
  variables: z.record(z.string(), z.string().nullable()),
  /** The sink type, if that sink has no transactions. */
  sink: z.string().optional(),
  /** `sink.transactions.positionsTopic`, if set. */
  positionsTopic: z.string().optional(),
  /** The further sinks, if there are any. */
  sinks: z.record(z.string(), z.object({ positionsTopic: z.string().optional() })).optional(),
  /** Present if `redaction.keyFile` is set. */
  hasHashKey: z.boolean().optional(),
  /** Present if `kubernetes.kubeletDir` is set. */
  hasKubeletDir: z.boolean().optional(),
});

/**
 * The value of an agent's status key, written under its lease: a second after a state change, and otherwise every ten
 * seconds to ten minutes, depending on activity. The objects are not strict, so that an older `logctl` can read a newer
 * agent's status.
 */
export const agentStatusSchema = z.object({
  /** The logagent package version. */
  version: z.string(),
  /** The agent's identity. */
  ip: z.string(),
  /** The machine's address, if `ip: auto` has chosen a different identity. */
  address: z.string().optional(),
  /** Absent for older agents. */
  instance: agentInstanceSchema.optional(),
  /** When the process started (ISO 8601, UTC). */
  startedAt: z.string(),
  /** When the stats were collected, by the agent's clock (ISO 8601, UTC). */
  asOf: z.string().optional(),
  /** The earliest watermark of its topics (ISO 8601, UTC). Absent while it has none, and for older agents. */
  completeThrough: z.string().optional(),
  /** The groups in the agent's config file. Absent if the agent's version or key layout does not support groups. */
  groups: z.array(z.string()).optional(),
  config: z.object({
    /** The highest mod_revision among the keys of the running config, or 0 if there is none yet. */
    applied: count,
    /** The digest of the running lists (see `hostLists`). Absent if there are none yet, or without group support. */
    digest: z.string().optional(),
    /** The running lists, in order of precedence. Absent if only the host's plain key runs, or nothing. */
    sources: z.array(statusSourceSchema).optional(),
    /** Paths on which two groups disagree. The first group wins. Absent if there are none. */
    conflicts: z.array(z.object({ path: z.string(), groups: z.tuple([z.string(), z.string()]) })).optional(),
    /** The newest rejected revision. The applied config keeps running. */
    failed: configFailureSchema.optional(),
    /** Warnings about the applied config. Absent if there are none, and for older agents. */
    warnings: z.array(z.string()).optional(),
  }),
  /** Sums over the running tasks, but the losses are all since the process started. Byte counts include newlines. */
  totals: z.object({
    tasks: count,
    files: count,
    bytesRead: count,
    bytesAcked: count,
    linesAcked: count,
    bytesBehind: count,
    bytesLost: count,
    /** Loss records of unknown size. Absent for older agents. */
    lossesUnknown: count.optional(),
    /** Records that `sample` left out, and that `rateLimit` skipped. They are no losses. Absent if there are none. */
    linesSampled: count.optional(),
    linesSkipped: count.optional(),
    /** Failed delivery attempts. Absent for older agents. */
    sinkErrors: count.optional(),
    /** The age of the oldest unacknowledged byte that was read, or 0. */
    oldestUnackedAgeMs: z.number().min(0),
  }),
  /** Acknowledged lines, averaged over the last 10 to 20 seconds. Absent just after startup and for older agents. */
  linesPerSecond: z.number().min(0).optional(),
  /** Bytes read, averaged likewise. */
  bytesReadPerSecond: z.number().min(0).optional(),
  /** The tasks with problems first, then those furthest behind, then those without a file. */
  worst: z.array(statusTaskSchema).max(STATUS_WORST_TASKS_MAX),
  /** Newest first, including earlier runs. Absent for older agents. */
  losses: z.array(statusLossSchema).max(STATUS_LOSSES_MAX).optional(),
  /** The bytes lost within {@link LOSS_RECENT_MS}, also in earlier runs. Absent if there are no `losses`, and for older agents. */
  recentBytesLost: count.optional(),
  /** The tasks with the highest share of parse failures since they started. Absent if there are none. */
  parseFailures: z.array(z.object({ path: z.string(), failures: count, records: count })).optional(),
  /** The collect config fields that this agent supports. */
  knownFields: z.array(z.string()),
  /** The agent's capabilities besides the collect config. Absent for older agents. */
  features: z.array(z.string()).optional(),
  /** Absent for older agents, or if larger than {@link STATUS_ACCEPTS_BYTES_MAX}. */
  accepts: statusAcceptsSchema.optional(),
  /** Agent-wide problems, as codes from problems.ts ("identity-conflict", "topic-waiting:web"). */
  flags: z.array(z.string()),
  /** Messages for some of the flags, keyed by flag. */
  details: z.record(z.string(), z.string()).optional(),
});

/** The agent runs replays, and responds to the queries of `logctl verify`. */
export const HISTORY_FEATURE = "history";
/** The agent responds to the `topic` query, and can repair one route of an entry. */
export const HISTORY_TOPICS_FEATURE = "history-topics";
/** The agent reports its volume, estimates that of a draft, and can sample, skip and replay withheld lines. */
export const VOLUME_FEATURE = "volume";
/** The agent responds to the queries of `logctl watermark`. */
export const WATERMARK_FEATURE = "watermark";
/** The agent reports only the losses that are neither withdrawn nor acknowledged. */
export const LEDGER_FEATURE = "ledger";

export type AgentInstance = z.output<typeof agentInstanceSchema>;
export type ConfigFailure = z.output<typeof configFailureSchema>;
export type StatusAccepts = z.output<typeof statusAcceptsSchema>;
export type StatusLoss = z.output<typeof statusLossSchema>;
export type StatusSource = z.output<typeof statusSourceSchema>;
export type StatusTask = z.output<typeof statusTaskSchema>;
export type AgentStatus = z.output<typeof agentStatusSchema>;

/** What rollouts keep in the store, and where. It lies outside the fleet's prefix, so no agent hears of it. */
import { z } from "zod";
import { CodedError, errorMessage } from "../../../../base/errors.ts";
import type { KeyValue } from "../../../../store/client/types.ts";

export function rolloutKeys(prefix: string) {
  const root = `/.logagent/rollouts${prefix}`;
  return {
    /** All of them lie below it. */
    root: `${root}/`,
    /** Of the one staged rollout: {@link RolloutState}. */
    state: `${root}/state`,
    /** Under the lease of who steers: {@link Steerer}. */
    lock: `${root}/lock`,
    /** The history has dropped a change. */
    trimmed: `${root}/trimmed`,
    /** By id: {@link ChangeRecord}. Its mod revision is the revision of the change. */
    changes: `${root}/changes/`,
    /** By id and part: the JSON of a list of {@link Edit}, cut into parts. */
    edits: `${root}/edits/`,
  };
}

const count = z.int().min(0);

/** What a change does to one key. Null: there is no such key. */
const editSchema = z.object({
  key: z.string(),
  before: z.string().nullable(),
  /** Of the bytes before; their text may have lost some. */
  beforeDigest: z.string().nullable(),
  /** 0: there was no such key. */
  beforeRevision: count,
  /** The value before had itself replaced another one. */
  wasRewritten: z.boolean().optional(),
  after: z.string().nullable(),
});

const changeSchema = z.object({
  id: z.string(),
  /** When it began, ISO 8601 in UTC. */
  at: z.string(),
  user: z.string(),
  message: z.string(),
  /** The groups and hosts that it touches, in a few words. */
  what: z.string(),
  /** Of its edits. */
  parts: count,
  bytes: count,
});

const recordSchema = changeSchema.extend({
  outcome: z.enum(["applied", "taken back"]),
  why: z.string().optional(),
});

/** So many of the reached hosts may be in trouble. */
const limitSchema = z.union([z.object({ hosts: count }), z.object({ percent: z.number().min(0).max(100) })]);

const gatesSchema = z.object({
  refused: limitSchema,
  late: limitSchema,
  sink: limitSchema,
  lost: limitSchema,
  lag: limitSchema,
  dead: limitSchema,
  /** A host that has not applied after this time is late. */
  applyTimeoutMs: z.number(),
  /** A host lags when a line has waited so long for its acknowledgement. */
  lagMs: z.number(),
});

const paceSchema = z.object({
  /** Percentages that rise to 100. */
  steps: z.array(z.number()),
  bakeMs: z.number(),
  gates: gatesSchema,
});

/** One write of the switch. */
const reachSchema = z.object({
  /** From 0. A step whose hosts have gone is written again, with a higher percentage. */
  step: count,
  percent: z.number(),
  /** The statuses at this revision are the last ones before it. */
  revision: count,
  at: z.string(),
});

const stateSchema = z.object({
  change: changeSchema,
  /**
   * - `staging`: new values are written beside the old ones. None counts.
   * - `stepping`: the switch says for whom they count.
   * - `settling`: they count for all, and move into the plain keys. There is no way back.
   * - `sweeping`: the switch is gone, and they are deleted.
   */
  phase: z.enum(["staging", "stepping", "settling", "sweeping"]),
  /** Absent: all at once. */
  pace: paceSchema.optional(),
  reaches: z.array(reachSchema),
  paused: z.object({ user: z.string(), at: z.string() }).optional(),
  /** Why it is taken back. */
  why: z.string().optional(),
});

const steererSchema = z.object({
  user: z.string(),
  since: z.string(),
  /** What it waits for. */
  note: z.string(),
});

export type Edit = Readonly<z.output<typeof editSchema>>;
export type Change = Readonly<z.output<typeof changeSchema>>;
export type ChangeRecord = Readonly<z.output<typeof recordSchema>>;
export type HostLimit = Readonly<z.output<typeof limitSchema>>;
export type Gates = Readonly<z.output<typeof gatesSchema>>;
export type Pace = Readonly<z.output<typeof paceSchema>>;
export type Reach = Readonly<z.output<typeof reachSchema>>;
export type RolloutState = Readonly<z.output<typeof stateSchema>>;
export type Steerer = Readonly<z.output<typeof steererSchema>>;

/** Each throws CodedError "EBADRECORD". */
export const parseState = parserOf(stateSchema);
export const parseSteerer = parserOf(steererSchema);
export const parseRecord = parserOf(recordSchema);
export const parseEdits = parserOf(z.array(editSchema));

function parserOf<Value>(schema: z.ZodType<Value>): (kv: Pick<KeyValue, "key" | "value">) => Value {
  return ({ key, value }) => {
    try {
      return schema.parse(JSON.parse(value.toString("utf8")));
    } catch (error) {
      const reason = error instanceof z.ZodError ? z.prettifyError(error) : errorMessage(error);
      const next = "Use a logctl as new as the one that wrote it, or delete the key";
      throw new CodedError("EBADRECORD", `Cannot read ${key}: ${reason.replace(/\s+/g, " ")}. ${next}`);
    }
  };
}

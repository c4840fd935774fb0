/**
 * The request and the progress of a replay on one host. `logctl` creates both keys with one lease. The agent can only read the
 * request, and overwrites the progress, from which it also resumes after a restart.
 */

import { z } from "zod";
import { compileGlob, matchesAny } from "../../base/patterns/glob.ts";
import { activePathsAbove, likelyActivePaths } from "../../base/patterns/rotated-names.ts";
import { tryParseJson } from "../../base/text/json.ts";
import { containerPathOf } from "../collect/pod-volumes.ts";
import { expectedOfTopic } from "../collect/topic.ts";
import { isSection } from "../schema/coerce.ts";

/** The header that names the replay of a record. */
export const REPLAY_HEADER = "replay";
/** Per host. The progress lists the finished files. */
export const REPLAY_FILES_MAX = 1_000;
const REQUEST_BYTES_MAX = 512 * 1024;

const count = z.int().min(0);
const topic = z.string().refine((name) => expectedOfTopic(name) === undefined);

/** The lines of a time range. */
export const selectionSchema = z.object({
  sink: z.string(),
  /** A glob for the paths at which the files were written. If absent, all files. */
  path: z.string().optional(),
  /** Milliseconds since the Unix epoch. `untilMs` is exclusive. */
  sinceMs: z.number(),
  untilMs: z.number(),
  /** Only the lines that filters, sampling or a rate limit have kept back. */
  isWithheld: z.boolean().optional(),
});

/** One of an entry's topics. Its records alternate with those of the others. */
const routeSchema = z.object({
  name: topic,
  /** Among the entry's distinct topics, when the records were first sent. */
  index: count,
  /** If the current rules choose another number of records, nothing is sent. */
  records: count.optional(),
});

const fileRangesSchema = z.object({
  id: z.string(),
  path: z.string(),
  /**
   * A name gets all records of the ranges, and a route only its own. If absent, each record follows the current routes.
   * 0.3.0 would ignore a new field and send everything, but it rejects a request with a route here.
   */
  topic: z.union([topic, routeSchema]).optional(),
  /** Ascending. A record is sent if its offset is in one of them. */
  ranges: z.array(z.tuple([count, count])).min(1),
});

const requestSchema = selectionSchema.extend({
  /** For a repair: sent in place of the time range. */
  files: z.array(fileRangesSchema).max(REPLAY_FILES_MAX).optional(),
  /** For a repair: whether it may duplicate the records of exactly-once entries. Absent if `logctl` is 0.3.0. */
  allowsDuplicates: z.boolean().optional(),
  /** Replaces the entries' topics and routes. */
  topic: topic.optional(),
  /** This host's share of the rate limit. */
  bytesPerSecond: z.number().positive().optional(),
  deadlineMs: z.number(),
});

export const replayProgressSchema = z.object({
  state: z.enum(["waiting", "running", "done", "failed"]),
  /** File bytes. The total is an estimate, and absent until the agent has searched its files. */
  bytes: count,
  totalBytes: count.optional(),
  records: count,
  /** What the agent is waiting for. */
  blockedBy: z.string().optional(),
  /** What could not be sent. */
  problems: z.array(z.string()),
  /** Facts about the selection, such as a part of the range that is no longer on disk. */
  notes: z.array(z.string()),
  /** While it runs: the IDs of the finished files, and the acknowledged offset in the current one. */
  finished: z.array(z.string()).optional(),
  cursor: z.object({ file: z.string(), offset: count, isInRange: z.boolean() }).optional(),
});

export type Selection = Readonly<z.output<typeof selectionSchema>>;
export type FileRanges = Readonly<z.output<typeof fileRangesSchema>>;
export type RepairedRoute = Readonly<z.output<typeof routeSchema>>;
export type ReplayRequest = Readonly<z.output<typeof requestSchema>>;
export type ReplayProgress = z.output<typeof replayProgressSchema>;

export const NOT_STARTED: ReplayProgress = {
  state: "waiting",
  bytes: 0,
  records: 0,
  problems: [],
  notes: [],
};

/**
 * Tests paths against a selection's `path`. A file that was rotated before the agent first saw it has its rotated name as its path, and is
 * selected with its log. Throws CodedError "EGLOB".
 */
export function pathMatcher(glob: string | undefined): (path: string) => boolean {
  if (glob === undefined) return () => true;
  const globs = compileGlob(glob, { dot: true });
  const matches = (path: string) => path === glob || matchesAny(globs, path);
  const isSelected = (path: string | undefined) =>
    path !== undefined && [path, ...likelyActivePaths(path), ...activePathsAbove(path)].some(matches);
  return (path) => isSelected(path) || isSelected(containerPathOf(path));
}

/** Whether an entry's glob and a selection's `path` may match the same log. Goes by the text before the first wildcard. An entry without one is matched like a file. */
export function mayOverlap(ofEntry: string, selected: string): boolean {
  const [start = "", otherStart = ""] = [ofEntry, selected].map((glob) => glob.replace(/[*?[{\\].*/, ""));
  return start !== ofEntry && (start.startsWith(otherStart) || otherStart.startsWith(start));
}

/** An agent before 0.4.0 would ignore `isWithheld` and send every line, so such a request gets a form that it rejects. */
export function storedReplayRequest(request: Selection): object {
  return request.isWithheld ? { withheld: request } : request;
}

/** Undefined if the value is invalid. */
export function readReplayRequest(value: Uint8Array): ReplayRequest | undefined {
  const stored = value.length > REQUEST_BYTES_MAX ? undefined : tryParseJson(value);
  return requestSchema.safeParse(isSection(stored) ? (stored.withheld ?? stored) : stored).data;
}

/**
 * Queries to an agent. `logctl plan` writes a query under the host's `questions/` prefix with its own lease, and the
 * agent overwrites it with the response, which expires with that lease. Readers ignore unknown fields.
 *
 * This file also defines the match query, which asks which files some entries would match.
 */

import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";
import { untrustedValue } from "./untrusted-json.ts";

export const QUERY_ENTRIES_MAX = 50;
/** Applies to queries and responses. */
export const QUERY_BYTES_MAX = 64 * 1024;
/** The number of file names per entry in a response. */
export const RESPONSE_NAMES_MAX = 3;

const count = z.int().min(0);

/** The raw fields that determine which files an entry matches. */
const queryEntrySchema = z.object({ path: z.string(), excludePaths: z.array(z.string()).optional() });

const querySchema = z.object({ match: z.array(queryEntrySchema).max(QUERY_ENTRIES_MAX) });

const matchesSchema = z.object({
  /** The matching files that the agent may read. */
  files: count,
  bytes: count,
  /** The first few of them. */
  names: z.array(z.string()),
  /** Why the counts may be incomplete. */
  notes: z.array(z.string()),
});

/** One item for each entry of the query, in order. */
const responseSchema = z.object({ matches: z.array(matchesSchema) });

export type QueryEntry = Readonly<z.output<typeof queryEntrySchema>>;
export type MatchQuery = Readonly<z.output<typeof querySchema>>;
export type Matches = Readonly<z.output<typeof matchesSchema>>;
export type MatchResponse = Readonly<z.output<typeof responseSchema>>;

/** Undefined if the value is something else, or too large. */
export function readMatchQuery(value: Uint8Array): MatchQuery | undefined {
  return querySchema.safeParse(boundedJson(value)).data;
}

/** Undefined if the value is something else, or too large. */
export function readMatchResponse(value: Uint8Array): MatchResponse | undefined {
  return untrustedValue(responseSchema, value);
}

/** The value is untrusted, so its size is checked before parsing. */
export function boundedJson(value: Uint8Array): unknown {
  return value.length > QUERY_BYTES_MAX ? undefined : tryParseJson(value);
}

/**
 * Queries to an agent. `logctl plan` writes a query under the host's `questions/` prefix with its own lease, and the
 * agent overwrites it with the response, which expires with that lease. Readers ignore unknown fields.
 *
 * This file also defines the match query, which asks which files some entries would match.
 */

import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";
import { untrustedValue } from "./untrusted-json.ts";

export const QUESTION_ENTRIES_MAX = 50;
/** Applies to queries and responses. */
export const QUESTION_BYTES_MAX = 64 * 1024;
/** The number of file names per entry in a response. */
export const ANSWER_NAMES_MAX = 3;

const count = z.int().min(0);

/** The raw fields that determine which files an entry matches. */
const askedEntrySchema = z.object({ path: z.string(), excludePaths: z.array(z.string()).optional() });

const questionSchema = z.object({ match: z.array(askedEntrySchema).max(QUESTION_ENTRIES_MAX) });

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
const answerSchema = z.object({ matches: z.array(matchesSchema) });

export type AskedEntry = Readonly<z.output<typeof askedEntrySchema>>;
export type Question = Readonly<z.output<typeof questionSchema>>;
export type Matches = Readonly<z.output<typeof matchesSchema>>;
export type Answer = Readonly<z.output<typeof answerSchema>>;

/** Undefined if the value is something else, or too large. */
export function readQuestion(value: Uint8Array): Question | undefined {
  return questionSchema.safeParse(boundedJson(value)).data;
}

/** Undefined if the value is something else, or too large. */
export function readAnswer(value: Uint8Array): Answer | undefined {
  return untrustedValue(answerSchema, value);
}

/** The value is untrusted, so its size is checked before parsing. */
export function boundedJson(value: Uint8Array): unknown {
  return value.length > QUESTION_BYTES_MAX ? undefined : tryParseJson(value);
}

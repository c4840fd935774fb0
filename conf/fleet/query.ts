/**
 * "Which files match there today?" `logctl plan` puts a question into a host's folder `questions/`, under a lease of its own. The agent
 * overwrites it with the answer, which so goes with that lease. Readers ignore fields that they do not know.
 */

import { z } from "zod";
import { jsonOf } from "../../base/text/json.ts";
import { untrustedValue } from "./untrusted-json.ts";

/** Entries in one question. */
export const QUESTION_ENTRIES_MAX = 50;
/** Of a question, and of an answer. */
export const QUESTION_BYTES_MAX = 64 * 1024;
/** Files that an answer names for each entry. */
export const ANSWER_NAMES_MAX = 3;

const count = z.int().min(0);

/** The fields of an entry that decide which files it matches, as they are written. */
const askedEntrySchema = z.object({ path: z.string(), excludePaths: z.array(z.string()).optional() });

const questionSchema = z.object({ match: z.array(askedEntrySchema).max(QUESTION_ENTRIES_MAX) });

const matchesSchema = z.object({
  /** Those that the agent may read. */
  files: count,
  bytes: count,
  /** The first few. */
  names: z.array(z.string()),
  /** Why the figures may not be all, as clauses. */
  notes: z.array(z.string()),
});

/** One for each entry of the question, in its order. */
const answerSchema = z.object({ matches: z.array(matchesSchema) });

export type AskedEntry = Readonly<z.output<typeof askedEntrySchema>>;
export type Question = Readonly<z.output<typeof questionSchema>>;
export type Matches = Readonly<z.output<typeof matchesSchema>>;
export type Answer = Readonly<z.output<typeof answerSchema>>;

/** Undefined: the value is something else, or too large. */
export function readQuestion(value: Uint8Array): Question | undefined {
  return questionSchema.safeParse(boundedJson(value)).data;
}

/** Undefined: as for {@link readQuestion}. */
export function readAnswer(value: Uint8Array): Answer | undefined {
  return untrustedValue(answerSchema, value);
}

/** Anybody may have put anything there. */
export function boundedJson(value: Uint8Array): unknown {
  return value.length > QUESTION_BYTES_MAX ? undefined : jsonOf(value);
}

/**
 * "Show me the lines of this task." The console asks as question.ts says, and keeps the lease while somebody looks. The agent answers with
 * the hash of a secret, and then posts its lines to the console with that secret. So neither a line nor the secret is ever in the store.
 */

import { z } from "zod";
import { jsonOf } from "../../base/text/json.ts";
import { boundedJson } from "./query.ts";
import { UNTRUSTED_ITEMS_MAX, untrustedValue } from "./untrusted-json.ts";

/** What one look may take of a task. The rest is skipped, and counted. */
export const TAIL_LIMITS = { linesPerSecond: 100, bytesPerSecond: 128 * 1024, lineBytes: 8 * 1024 } as const;
/** Of one row of the request's body: the bytes of two seconds, each escaped to six, and the frames around them. */
export const TAIL_ROW_BYTES_MAX = 2 * 1024 * 1024;
/** An agent sends a row this often at least, so that each side notices when the other has gone. */
export const TAIL_BEAT_MS = 5_000;
/** An agent posts to `agents/lines/ID` below the console's address. No question can send it to a path that ends otherwise. */
export const TAIL_DOOR = "lines";

const count = z.int().min(0);

const requestSchema = z.object({
  /** Of the task's entry. */
  path: z.string(),
  /** The console's address. */
  url: z.string(),
  /** Tells the console which look a connection is for. */
  id: z.string().regex(/^[0-9a-f]{1,64}$/),
});

const answerSchema = z.union([
  /** SHA-256, in hex. */
  z.object({ secretHash: z.string() }),
  /** `why`: "off", "address", "plain", "task", "busy" or "unreachable"; any text, for newer agents. `reason` is a sentence. */
  z.object({ why: z.string(), reason: z.string() }),
]);

const lineSchema = z.object({
  /** When it was read, milliseconds since the Unix epoch. */
  atMs: z.number(),
  /** The file, or what stands for a journal or a port. */
  source: z.string(),
  /** The record's value, as the sink gets it. */
  text: z.string(),
  /** Bytes behind `text` that are shipped, and not shown. */
  moreBytes: count.optional(),
});

const rowSchema = z.array(z.union([lineSchema, z.object({ skipped: count })])).max(UNTRUSTED_ITEMS_MAX);

export type TailRequest = Readonly<z.output<typeof requestSchema>>;
export type TailAnswer = Readonly<z.output<typeof answerSchema>>;
export type TailRefusal = Extract<TailAnswer, { readonly why: string }>;
/** A line, or the number of lines that are skipped at this place. */
export type TailItem = Readonly<z.output<typeof rowSchema>[number]>;

/** Who may read this key may see the lines of the host. The key need not exist. */
export function linesRightKey(prefix: string, ip: string): string {
  return `/.logagent/lines${prefix}/${ip}`;
}

export function tailQuestion(tail: TailRequest): string {
  return JSON.stringify({ tail });
}

/** Undefined: the value is something else, or too large. */
export function readTailQuestion(value: Uint8Array): TailRequest | undefined {
  return z.object({ tail: requestSchema }).safeParse(boundedJson(value)).data?.tail;
}

/** Undefined: as for {@link readTailQuestion}. */
export function readTailAnswer(value: Uint8Array): TailAnswer | undefined {
  return untrustedValue(answerSchema, value);
}

/** The body of the agent's request is rows of JSON, each with a newline behind it. Undefined: this is no such row. */
export function readTailRow(row: Uint8Array): readonly TailItem[] | undefined {
  return rowSchema.safeParse(jsonOf(row)).data;
}

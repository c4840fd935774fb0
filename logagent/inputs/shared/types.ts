import type { Attributes } from "../../pipeline/rules/schemas/attributes.ts";
import type { Instant } from "../../pipeline/rules/time/instant.ts";
import type { TailDeps } from "../../runtime/types.ts";

export type { Attributes } from "../../pipeline/rules/schemas/attributes.ts";

/** What a task of messages takes from the agent. */
export type MessageDeps = Pick<
  TailDeps,
  "ip" | "machineName" | "partitionBy" | "sink" | "chunks" | "workers" | "clock" | "logger"
>;

/** One whole message. It becomes one record, or several parts if it is longer than `maxLineBytes`. */
export interface Message<Mark = unknown> {
  /**
   * `pos` is `<source>:<offset>`, so the two are unique in the fleet, and the same when the message is sent again. The source has
   * letters and digits only. From the second part of a long message on, `pos` is `<source>-<part>:<offset>`.
   */
  readonly source: string;
  /** A safe integer. Messages share a delivery while their source is the same and their offsets ascend. Gaps are allowed. */
  readonly offset: number;
  /** The text. It may hold newlines, or nothing. It belongs to the caller again when `ship()` has ended. */
  readonly bytes: Uint8Array;
  /** Bytes behind the text that the source could not hold. The message counts as truncated then. */
  readonly skippedBytes?: number | undefined;
  /** When it was written. Undefined: it does not say. */
  readonly time?: Instant | undefined;
  /** Only JSON records and `"key": "field:<name>"` look at them. */
  readonly attributes: Attributes;
  /** Where the source goes on behind this message: `onAcked` gets it back. It is kept until then, so it should be small. */
  readonly mark: Mark;
}

/** What a record takes from its message. */
export type MessageContent = Pick<Message, "bytes" | "time" | "attributes">;

/**
 * Takes a message apart after the text rules have seen it whole. So a change of `format` neither lets other messages pass nor uncovers
 * a secret.
 */
export interface MessageParser<Read extends Message> {
  /** The UTF-8 that patterns see. Undefined: the entry's encoding holds. */
  decoded(bytes: Uint8Array): Uint8Array | undefined;
  /** `text` is decoded and redacted, and is `message.bytes` itself if neither has changed it. The answer is not redacted again. */
  parse(message: Read, text: Uint8Array, wanted: { readonly usesAttributes: boolean }): MessageContent;
}

import type { PartMark } from "../framing/types.ts";
import type { Attributes } from "../rules/schemas/attributes.ts";
import type { Instant } from "../rules/time/instant.ts";

/** A `before` of this length may lack the start of its line. Docker's pieces have 16 KiB. */
export const BEFORE_BYTES_MAX = 64 * 1024;

/** One whole message. It becomes one record, or several parts if it is longer than `maxLineBytes`. */
export interface Message<Mark = unknown> {
  /**
   * `pos` is `<source>:<offset>`, so the pair must be unique in the fleet and stable across resends. Letters and digits
   * only. From the second part of a long message on, `pos` is `<source>-<part>:<offset>`.
   */
  readonly source: string;
  /** A safe integer. Messages share a delivery while their source is the same and their offsets ascend. Gaps are allowed. */
  readonly offset: number;
  /** The text, which may be empty or contain newlines. The caller may reuse it after `ship()` returns. */
  readonly bytes: Uint8Array;
  /** Trailing bytes that the input had to drop. If any, the message counts as truncated. */
  readonly skippedBytes?: number | undefined;
  /** For filters and redaction, if the input had to cut a message: the end of the earlier pieces, and whether another may follow. */
  readonly before?: Buffer | "lost" | undefined;
  readonly isOpen?: boolean | undefined;
  /** In place of `before`, if the input can't tell whether the message is a whole line or the rest of one. */
  readonly starts?: PossibleStarts | undefined;
  readonly group?: GroupContext | undefined;
  /** The unit, program or address that the status names if its messages use up the rate limit. */
  readonly sender?: string | undefined;
  /** The message's own timestamp, if it has one. */
  readonly time?: Instant | undefined;
  /** Used only for JSON records and `"key": "field:<name>"`. */
  readonly attributes: Attributes;
  /** The input's resume position after this message, passed to `onAcked`. It is retained until then, so keep it small. */
  readonly mark: Mark;
}

/** The texts that may precede a message in its line. */
export interface PossibleStarts {
  readonly all: readonly (Buffer | "lost")[];
  /** One of them, unless the message is more likely a whole line. */
  readonly likely: Buffer | "lost" | undefined;
}

/** For filters and redaction, if a limit or a timeout may have split a multiline group into several messages. */
export interface GroupContext {
  /** Earlier lines of the group, without the last newline. */
  readonly before: Uint8Array | undefined;
  /** Set if a limit has split the group. */
  readonly part: Omit<PartMark, "record"> | undefined;
  readonly mayContinue: boolean;
}

export interface MessageContent extends Pick<Message, "time" | "attributes"> {
  /** The length of the header that the time and attributes come from. */
  readonly headerBytes: number;
}

/** Parses the header of a message. The text rules see all of the message, so `format` can't alter what they match. */
export interface MessageParser<Input extends Message> {
  /** The UTF-8 that patterns match against, or undefined to use the entry's encoding. */
  decoded(bytes: Uint8Array): Uint8Array | undefined;
  /** Reverses `decoded` for a raw record. */
  encoded(message: Input, text: Buffer): Buffer;
  /** `text` is the decoded message, which may be masked. */
  parse(message: Input, text: Buffer): MessageContent;
}

import { asBuffer } from "../../../base/as-buffer.ts";
import { isJson } from "../../../conf/collect/common-fields.ts";
import type { SyslogEntry } from "../../../conf/collect/inputs/syslog.ts";
import type { Message, MessageContent, MessageParser } from "../shared/types.ts";
import type { Arrival } from "./buffer/frame.ts";
import { fromLatin1, isLatin1, toLatin1 } from "./wire/latin1.ts";
import { MessageSplitter } from "./wire/message-splitter.ts";

/** A raw syslog message, including its header. */
export interface SyslogMessage<Mark = unknown> extends Message<Mark> {
  readonly arrival: Arrival;
}

/** JSON records get the text without the header. Raw records get the whole message in the sender's encoding. */
export class SyslogParser implements MessageParser<SyslogMessage> {
  readonly #splitter: MessageSplitter;
  readonly #isJson: boolean;
  readonly #guessesLatin1: boolean;

  constructor(entry: SyslogEntry) {
    this.#splitter = new MessageSplitter(entry);
    this.#isJson = isJson(entry);
    this.#guessesLatin1 = entry.invalidUtf8 !== "replace";
  }

  /** Patterns see the characters that a JSON record would show. */
  decoded(bytes: Uint8Array): Uint8Array | undefined {
    return this.#isLatin1(bytes) ? fromLatin1(asBuffer(bytes)) : undefined;
  }

  parse(
    message: SyslogMessage,
    text: Uint8Array,
    wanted: { readonly usesAttributes: boolean },
  ): MessageContent {
    const needsLatin1 = !this.#isJson && text !== message.bytes && this.#isLatin1(message.bytes);
    const bytes = needsLatin1 ? toLatin1(asBuffer(text)) : asBuffer(text);
    if (!wanted.usesAttributes) return { bytes, attributes: message.attributes };
    const parts = this.#splitter.split({ ...message.arrival, bytes });
    return this.#isJson ? parts : { ...parts, bytes, body: parts.bytes };
  }

  #isLatin1(bytes: Uint8Array): boolean {
    return this.#guessesLatin1 && isLatin1(asBuffer(bytes));
  }
}

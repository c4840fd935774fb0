import { BEFORE_BYTES_MAX, type Message } from "../../pipeline/messages/message.ts";
import { fieldOf, JOURNAL_MESSAGE_BYTES_MAX, type JournalRecord } from "./export-parser.ts";

/** These identify one stream of a container. The drivers give stdout and stderr different priorities. */
const STREAM_FIELDS = ["CONTAINER_ID", "PRIORITY", "_UID"];
export const PARTIAL_FIELDS = ["CONTAINER_ID", "CONTAINER_PARTIAL_MESSAGE", "CONTAINER_PARTIAL_ORDINAL"];

const HELD_ENTRIES_MAX = 10_000;
/** A container that exits within a line never finishes it, so the oldest are forgotten. */
const UNFINISHED_MAX = 256;

interface Line<Mark> {
  readonly first: Message<Mark>;
  readonly pieces: Uint8Array[];
  readonly before: Message["before"];
  /** Docker numbers the pieces from 1. Podman doesn't, and they all have 0. */
  ordinal: number;
  isOpen: boolean;
  skippedBytes: number | undefined;
}

/**
 * Joins the entries into which the journald drivers of Docker and Podman split a line. All but the last have
 * `CONTAINER_PARTIAL_MESSAGE=true`. Later messages are held too, so that one cursor says what was shipped.
 */
export class PartialLines<Mark> {
  heldBytes = 0;
  #heldEntries = 0;
  #held: Line<Mark>[] = [];
  /** By stream: the held line that lacks its last piece. */
  readonly #open = new Map<string, Line<Mark>>();
  /** By stream: the end of a line that was released without its last piece. The rules need it for the rest. */
  readonly #unfinished: Map<string, Buffer | "lost">;

  constructor(unfinished: readonly string[] = []) {
    this.#unfinished = new Map(unfinished.map((stream) => [stream, "lost"]));
  }

  /** Whether all held lines are complete, or no more can be held. */
  get isDue(): boolean {
    const isFull = this.heldBytes >= JOURNAL_MESSAGE_BYTES_MAX || this.#heldEntries >= HELD_ENTRIES_MAX;
    return isFull || this.#open.size === 0;
  }

  /** Returns false if the message can be shipped at once, as it is. */
  hold(record: JournalRecord, message: Message<Mark>): boolean {
    const isContainer = record.fields.has("CONTAINER_ID");
    if (!isContainer && this.#held.length === 0) return false;
    const stream = STREAM_FIELDS.map((name) => fieldOf(record, name)).join("/");
    const isOpen = isContainer && fieldOf(record, "CONTAINER_PARTIAL_MESSAGE") === "true";
    const ordinal = Number(fieldOf(record, "CONTAINER_PARTIAL_ORDINAL")) || 0;
    const { bytes, skippedBytes } = message;
    let line = this.#open.get(stream);
    if (line === undefined || !isNextPiece(line, ordinal)) {
      const before = this.#takeTextBefore(stream, ordinal);
      if (!isOpen && before === undefined && this.#held.length === 0) return false;
      line = { first: message, pieces: [], before, ordinal, isOpen, skippedBytes };
      this.#held.push(line);
    }
    // A view would keep journalctl's whole chunk in memory.
    line.pieces.push(Buffer.from(bytes));
    Object.assign(line, { ordinal, isOpen, skippedBytes });
    if (isOpen) this.#open.set(stream, line);
    else this.#open.delete(stream);
    this.heldBytes += bytes.length;
    this.#heldEntries += 1;
    return true;
  }

  /** The held lines in the order of their first pieces, complete or not, and the streams that are then within a line. */
  release(): { readonly messages: readonly Message<Mark>[]; readonly unfinished: readonly string[] } {
    for (const [stream, line] of this.#open) this.#unfinished.set(stream, endOf(line));
    for (const stream of [...this.#unfinished.keys()].slice(0, -UNFINISHED_MAX))
      this.#unfinished.delete(stream);
    const messages = this.#held.map(({ first, pieces, before, isOpen, skippedBytes }) => ({
      ...first,
      attributes: isOpen || before !== undefined ? first.attributes : withoutPartialFields(first.attributes),
      bytes: Buffer.concat(pieces),
      before,
      isOpen,
      skippedBytes,
    }));
    this.#open.clear();
    this.#held = [];
    this.heldBytes = 0;
    this.#heldEntries = 0;
    return { messages, unfinished: [...this.#unfinished.keys()] };
  }

  #takeTextBefore(stream: string, ordinal: number): Message["before"] {
    const text = this.#unfinished.get(stream);
    this.#unfinished.delete(stream);
    if (ordinal === 1) return undefined;
    return text ?? (ordinal > 1 ? "lost" : undefined);
  }
}

/** journald's rate limit can drop any piece. */
function isNextPiece(line: Line<unknown>, ordinal: number): boolean {
  return ordinal === (line.ordinal === 0 ? 0 : line.ordinal + 1);
}

/** A consumer that joins pieces itself must not take a whole line for a first piece. */
function withoutPartialFields(attributes: Message["attributes"]): Message["attributes"] {
  if (attributes.journal === undefined) return attributes;
  const fields = Object.entries(attributes.journal).filter(
    ([name]) => !name.startsWith("CONTAINER_PARTIAL_"),
  );
  return { ...attributes, journal: Object.fromEntries(fields) };
}

function endOf({ before, pieces, skippedBytes = 0 }: Line<unknown>): Buffer | "lost" {
  const text = Buffer.concat(Buffer.isBuffer(before) ? [before, ...pieces] : pieces);
  const isLost = skippedBytes > 0 || (before === "lost" && text.length < BEFORE_BYTES_MAX);
  return isLost ? "lost" : Buffer.from(text.subarray(-BEFORE_BYTES_MAX));
}

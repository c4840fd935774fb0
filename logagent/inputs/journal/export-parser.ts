/** journald accepts 768 MiB in MESSAGE. The excess is skipped, and the record is marked "[truncated]". */
export const JOURNAL_MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
/** The total of an entry's other fields, which are repeated in every record next to the message. */
const FIELDS_BYTES_MAX = 64 * 1024;
/** A longer field is omitted rather than truncated, because redaction wouldn't match half a secret. */
export const FIELD_BYTES_MAX = 16 * 1024;
/** Fields up to this size are kept even beyond FIELDS_BYTES_MAX, so that the entry's origin is never lost. */
const SHORT_FIELD_BYTES = 256;
/** journald allows 64. */
const NAME_BYTES_MAX = 256;
const TRUNCATED = "[truncated]";
const [NEWLINE, EQUALS] = [10, 61];
const SIZE_BYTES = 8;
const EMPTY: Buffer = Buffer.alloc(0);

/** One journal entry, as exported by journalctl. */
export interface JournalRecord {
  /** The raw MESSAGE. Multiple values are joined by newlines. Empty if the field is missing. */
  readonly message: Buffer;
  readonly skippedBytes: number;
  /** Set if there is no MESSAGE field, not even an empty one. */
  readonly lacksMessage?: true;
  /** The other fields, decoded as UTF-8. */
  readonly fields: ReadonlyMap<string, readonly string[]>;
}

/** A field whose value continues in the next chunk. */
interface OpenField {
  readonly name: string;
  /** Remaining bytes of a binary value, including its newline. Undefined for a text value. */
  leftBytes: number | undefined;
  readonly pieces: Buffer[];
  bytes: number;
}

/** A streaming parser with bounded memory for the Journal Export Format (https://systemd.io/JOURNAL_EXPORT_FORMATS). */
export class ExportParser {
  /** An incomplete field name or size, carried over to the next chunk. */
  #rest = EMPTY;
  #open: OpenField | undefined;
  #fields = new Map<string, string[]>();
  #fieldsBytes = 0;
  #message: Buffer[] = [];
  #messageBytes = 0;
  #done: JournalRecord[] = [];

  /** Returns the entries completed by this chunk, which may alias it. Throws on malformed input. */
  push(chunk: Buffer): readonly JournalRecord[] {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    this.#rest = EMPTY;
    for (let at = 0; at < bytes.length;)
      at = this.#open === undefined ? this.#field(bytes, at) : this.#value(this.#open, bytes, at);
    return this.#done.splice(0);
  }

  #field(bytes: Buffer, from: number): number {
    if (bytes[from] === NEWLINE) {
      this.#endEntry();
      return from + 1;
    }
    let end = from;
    while (end < bytes.length && bytes[end] !== EQUALS && bytes[end] !== NEWLINE) end += 1;
    if (end - from > NAME_BYTES_MAX) throw new Error("the output of journalctl is not in the export format");
    const isText = bytes[end] === EQUALS;
    if (!isText && end + SIZE_BYTES >= bytes.length) {
      this.#rest = bytes.subarray(from);
      return bytes.length;
    }
    const name = bytes.toString("latin1", from, end);
    // In a corrupt file, journalctl may start an entry without terminating the previous one.
    if (name === "__CURSOR") this.#endEntry();
    const newline = isText && name !== "MESSAGE" ? bytes.indexOf(NEWLINE, end) : -1;
    if (newline !== -1) {
      this.#keep(name, newline - end - 1, bytes.toString("utf8", end + 1, newline));
      return newline + 1;
    }
    const leftBytes = isText ? undefined : Number(bytes.readBigUInt64LE(end + 1)) + 1;
    this.#open = { name, leftBytes, pieces: [], bytes: 0 };
    if (name === "MESSAGE" && this.#message.length > 0) this.#addToMessage(Buffer.from("\n"));
    return end + 1 + (isText ? 0 : SIZE_BYTES);
  }

  #value(field: OpenField, bytes: Buffer, from: number): number {
    const newline = field.leftBytes === undefined ? bytes.indexOf(NEWLINE, from) : from + field.leftBytes - 1;
    const isWhole = newline !== -1 && newline < bytes.length;
    const piece = bytes.subarray(from, isWhole ? newline : bytes.length);
    field.bytes += piece.length;
    if (field.leftBytes !== undefined) field.leftBytes -= piece.length;
    if (field.name === "MESSAGE") this.#addToMessage(piece);
    else if (field.bytes <= FIELD_BYTES_MAX) field.pieces.push(piece);
    if (!isWhole) return bytes.length;
    if (field.name !== "MESSAGE") this.#keep(field.name, field.bytes, Buffer.concat(field.pieces).toString());
    this.#open = undefined;
    return newline + 1;
  }

  #addToMessage(piece: Buffer): void {
    const freeBytes = JOURNAL_MESSAGE_BYTES_MAX - this.#messageBytes;
    if (freeBytes > 0) this.#message.push(piece.length > freeBytes ? piece.subarray(0, freeBytes) : piece);
    this.#messageBytes += piece.length;
  }

  /** The field count needs no limit here: journald allows 1,024 per entry. */
  #keep(name: string, valueBytes: number, value: string): void {
    const fits = valueBytes <= FIELD_BYTES_MAX && this.#fieldsBytes + valueBytes <= FIELDS_BYTES_MAX;
    const isKept = fits || valueBytes <= SHORT_FIELD_BYTES;
    if (isKept) this.#fieldsBytes += valueBytes;
    const values = this.#fields.get(name);
    if (values === undefined) this.#fields.set(name, [isKept ? value : TRUNCATED]);
    else values.push(isKept ? value : TRUNCATED);
  }

  #endEntry(): void {
    if (this.#fields.size === 0) return;
    const [first = EMPTY] = this.#message;
    const message = this.#message.length > 1 ? Buffer.concat(this.#message) : first;
    this.#done.push({
      message,
      skippedBytes: this.#messageBytes - message.length,
      fields: this.#fields,
      ...(this.#message.length === 0 && { lacksMessage: true }),
    });
    this.#fields = new Map();
    this.#message = [];
    this.#fieldsBytes = 0;
    this.#messageBytes = 0;
  }
}

/** The first value of a field. */
export function fieldOf({ fields }: JournalRecord, name: string): string | undefined {
  return fields.get(name)?.[0];
}

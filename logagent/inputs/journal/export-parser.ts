/** Of one MESSAGE. journald takes 768 MiB; the rest is skipped, and the record says "[truncated]". */
export const JOURNAL_MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
/** Of all other fields of an entry. They stand in each record beside the text, which may be long too. */
const FIELDS_BYTES_MAX = 64 * 1024;
/** Of one of them. A longer one is left out whole: a redaction would not find half a secret. */
export const FIELD_BYTES_MAX = 16 * 1024;
/** Fields that say who wrote an entry are kept beyond the limit of all, if they are no longer than this. */
const SHORT_FIELD_BYTES = 256;
/** journald allows 64. */
const NAME_BYTES_MAX = 256;
const LEFT_OUT = "[truncated]";
const [NEWLINE, EQUALS] = [10, 61];
const SIZE_BYTES = 8;
const NOTHING: Buffer = Buffer.alloc(0);

/** One entry as journalctl has shown it. */
export interface JournalRecord {
  /** MESSAGE, byte for byte. Several are joined by newlines; none is empty. */
  readonly message: Buffer;
  readonly skippedBytes: number;
  /** The other fields, in UTF-8. */
  readonly fields: ReadonlyMap<string, readonly string[]>;
}

/** A field whose value goes on in the next chunk. */
interface OpenField {
  readonly name: string;
  /** Of a binary value, with the newline behind it. Undefined: it ends at a newline. */
  leftBytes: number | undefined;
  readonly pieces: Buffer[];
  bytes: number;
}

/** Reads the Journal Export Format (https://systemd.io/JOURNAL_EXPORT_FORMATS) in chunks that end anywhere. Its memory is bounded. */
export class ExportParser {
  /** The beginning of a field, up to where its value starts. */
  #rest = NOTHING;
  #open: OpenField | undefined;
  #fields = new Map<string, string[]>();
  #fieldsBytes = 0;
  #message: Buffer[] = [];
  #messageBytes = 0;
  #done: JournalRecord[] = [];

  /** Returns the entries that end in this chunk. They point into it. Throws for bytes that are not of this format. */
  push(chunk: Buffer): readonly JournalRecord[] {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    this.#rest = NOTHING;
    for (let at = 0; at < bytes.length; )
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
    if (end - from > NAME_BYTES_MAX) throw new Error("its output is not in the export format");
    const isText = bytes[end] === EQUALS;
    if (!isText && end + SIZE_BYTES >= bytes.length) {
      this.#rest = bytes.subarray(from);
      return bytes.length;
    }
    const name = bytes.toString("latin1", from, end);
    // journalctl leaves an entry unfinished where its file is damaged.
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
    const roomBytes = JOURNAL_MESSAGE_BYTES_MAX - this.#messageBytes;
    if (roomBytes > 0) this.#message.push(piece.length > roomBytes ? piece.subarray(0, roomBytes) : piece);
    this.#messageBytes += piece.length;
  }

  /** journald bounds the number of fields: 1,024 an entry. */
  #keep(name: string, valueBytes: number, value: string): void {
    const hasRoom = valueBytes <= FIELD_BYTES_MAX && this.#fieldsBytes + valueBytes <= FIELDS_BYTES_MAX;
    const isKept = hasRoom || valueBytes <= SHORT_FIELD_BYTES;
    if (isKept) this.#fieldsBytes += valueBytes;
    const values = this.#fields.get(name);
    if (values === undefined) this.#fields.set(name, [isKept ? value : LEFT_OUT]);
    else values.push(isKept ? value : LEFT_OUT);
  }

  #endEntry(): void {
    if (this.#fields.size === 0) return;
    const [first = NOTHING] = this.#message;
    const message = this.#message.length > 1 ? Buffer.concat(this.#message) : first;
    this.#done.push({ message, skippedBytes: this.#messageBytes - message.length, fields: this.#fields });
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

/** A parsed journal cursor, which identifies one entry. */
export interface Cursor {
  /** The form that `journalctl --cursor` accepts. */
  readonly text: string;
  /** Identifies the counter that `seqnum` comes from. On rotation, the new file inherits it. */
  readonly seqnumId: string;
  readonly seqnum: number;
  /** Empty if unknown. */
  readonly bootId: string;
  /** The time since that boot, or 0 if unknown. */
  readonly monotonicUs: number;
  /** The entry's CLOCK_REALTIME timestamp. */
  readonly timeUs: number;
}

const CURSOR =
  /^s=([0-9a-f]{32});i=([0-9a-f]{1,13});(?:b=([0-9a-f]{32});m=([0-9a-f]+);)?t=([0-9a-f]+)(?:;[\w=;]*)?$/;

/** Cursors are officially opaque, but have had these fields since 2012 and must stay valid. Throws if malformed. */
export function parseCursor(text: string): Cursor {
  const [, seqnumId, seqnum = "", bootId = "", monotonic = "0", time = ""] = CURSOR.exec(text) ?? [];
  if (seqnumId === undefined)
    throw new Error(`${JSON.stringify(text.slice(0, 200))} is not a journal cursor`);
  return { text, seqnumId, seqnum: hex(seqnum), bootId, monotonicUs: hex(monotonic), timeUs: hex(time) };
}

/** Lines that journald reads from a stream together share a timestamp. */
export function isAtSameTime(one: Cursor | undefined, { bootId, timeUs }: Cursor): boolean {
  return one?.timeUs === timeUs && one.bootId === bootId;
}

/** Whether `cursorAt()` has built it, so that it lacks the entry's hash. */
export function isFromHeader({ text }: Cursor): boolean {
  return !text.includes(";x=");
}

/** Builds the cursor of an entry that is known only from a file header. */
export function cursorAt(
  { seqnumId, seqnum, timeUs }: Pick<Cursor, "seqnumId" | "seqnum" | "timeUs">,
  since?: { readonly bootId: string; readonly monotonicUs: number },
): Cursor {
  const inBoot = since === undefined ? "" : `b=${since.bootId};m=${since.monotonicUs.toString(16)};`;
  return parseCursor(`s=${seqnumId};i=${seqnum.toString(16)};${inBoot}t=${timeUs.toString(16)}`);
}

/** Cursor text that makes journalctl seek by timestamp only. */
export function withoutSeqnum({ text }: Cursor): string {
  return text.replace(/^s=\w+;i=\w+;/, "");
}

function hex(digits: string): number {
  return Number.parseInt(digits, 16);
}

/** Where an entry stands in the journal. */
export interface Cursor {
  /** As journalctl takes it. */
  readonly text: string;
  /** The id of a run of sequence numbers. A file hands it on to the next one when it is rotated. */
  readonly series: string;
  readonly seqnum: number;
  /** Empty: not known. */
  readonly boot: string;
  /** Since the Unix epoch, by the clock of that moment. */
  readonly timeUs: number;
}

const CURSOR =
  /^s=([0-9a-f]{32});i=([0-9a-f]{1,13});(?:b=([0-9a-f]{32});m=[0-9a-f]+;)?t=([0-9a-f]+)(?:;[\w=;]*)?$/;

/** systemd calls a cursor opaque, but it has had these fields since 2012, and old cursors must stay valid. Throws for any other text. */
export function parseCursor(text: string): Cursor {
  const [, series, seqnum = "", boot = "", time = ""] = CURSOR.exec(text) ?? [];
  if (series === undefined) throw new Error(`${JSON.stringify(text.slice(0, 200))} is no cursor`);
  return { text, series, seqnum: Number.parseInt(seqnum, 16), boot, timeUs: Number.parseInt(time, 16) };
}

/** The cursor of an entry that is known only from the header of its file. */
export function cursorAt(
  { series, seqnum, timeUs }: Pick<Cursor, "series" | "seqnum" | "timeUs">,
  since?: { readonly boot: string; readonly monotonicUs: number },
): Cursor {
  const inBoot = since === undefined ? "" : `b=${since.boot};m=${since.monotonicUs.toString(16)};`;
  return parseCursor(`s=${series};i=${seqnum.toString(16)};${inBoot}t=${timeUs.toString(16)}`);
}

/** With this text journalctl finds the place by its times alone. */
export function withoutSeqnum({ text }: Cursor): string {
  return text.replace(/^s=\w+;i=\w+;/, "");
}

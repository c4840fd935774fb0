/** The fields that are read end here. */
export const HEADER_BYTES = 208;
const SIGNATURE = "LPKSHHRH";

/** What the header of a journal file says (https://systemd.io/JOURNAL_FILE_FORMAT). The entries are left to journalctl. */
export interface JournalFile {
  /** It stays when the file is renamed. */
  readonly id: string;
  /** What journalctl has to be given as `--directory` to read it. */
  readonly directory: string;
  readonly series: string;
  /** Of a user. Such a file takes its numbers out of those of the system's file, so both have holes. */
  readonly isOfUser: boolean;
  /** Rotated, or set aside after a crash: nothing is added to it. */
  readonly isClosed: boolean;
  readonly entries: number;
  /** What the entries take up, with their indexes. */
  readonly bytes: number;
  /** Its first and its last entry. Without entries, the tail is that of the file before it. */
  readonly head: { readonly seqnum: number; readonly timeUs: number };
  readonly tail: {
    readonly seqnum: number;
    readonly timeUs: number;
    readonly boot: string;
    readonly monotonicUs: number;
  };
}

/** Undefined: it is no journal file, or not yet. journalctl passes over it too. */
export function parseHeader(
  { directory, name }: { readonly directory: string; readonly name: string },
  header: Buffer,
): JournalFile | undefined {
  if (header.length < HEADER_BYTES || header.toString("latin1", 0, 8) !== SIGNATURE) return undefined;
  const id = (at: number) => header.toString("hex", at, at + 16);
  const number = (at: number) => Number(header.readBigUInt64LE(at));
  // In a damaged header a number may be anything.
  if ([152, 160, 168, 184, 192, 200].some((at) => number(at) >= 2 ** 52)) return undefined;
  const hashTableEnd = number(104) + number(112);
  return {
    id: id(24),
    directory,
    series: id(72),
    isOfUser: name.startsWith("user-"),
    isClosed: /@[0-9a-f-]{33,}\.journal~?$/.test(name),
    entries: number(152),
    bytes: Math.max(0, number(136) - hashTableEnd),
    head: { seqnum: number(168), timeUs: number(184) },
    tail: { seqnum: number(160), timeUs: number(192), boot: id(56), monotonicUs: number(200) },
  };
}

/** Counters of one task since the agent started. Bytes are counted as in the files, newlines included. */
export interface TailTotals {
  bytesRead: number;
  bytesAcked: number;
  linesAcked: number;
  linesRejected: number;
  bytesLost: number;
  /** File changes that lost an unknown number of bytes. */
  lossesUnknown: number;
  /** The part of `lossesUnknown` caused by ordinary copytruncate rotations, which have no loss record. */
  copyTruncations: number;
  /** Parts of lines longer than `maxLineBytes`. */
  linesCut: number;
  /** Lines that were shipped truncated, and the bytes that were cut off. */
  linesTruncated: number;
  bytesTruncated: number;
  /** Records that filters dropped, that `sample` left out, and that `rateLimit` skipped. */
  linesDropped: number;
  linesSampled: number;
  linesSkipped: number;
  /** The size of all three. */
  bytesWithheld: number;
  /** Records that failed to parse. */
  parseFailures: number;
  /** Records that passed the rules, whether or not they are acknowledged yet. */
  recordsEmitted: number;
}

export function newTotals(): TailTotals {
  return {
    bytesRead: 0,
    bytesAcked: 0,
    linesAcked: 0,
    linesRejected: 0,
    bytesLost: 0,
    lossesUnknown: 0,
    copyTruncations: 0,
    linesCut: 0,
    linesTruncated: 0,
    bytesTruncated: 0,
    linesDropped: 0,
    linesSampled: 0,
    linesSkipped: 0,
    bytesWithheld: 0,
    parseFailures: 0,
    recordsEmitted: 0,
  };
}

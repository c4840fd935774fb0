const COLON = 0x3a;
const DIGIT_0 = 0x30;
/** "pos" as a little-endian integer. */
const POS = 0x736f70;

/** Receives the `pos` headers of consecutive records. */
export interface PositionVisitor {
  /** The following offsets belong to the file with this ID. */
  onFile(id: string): void;
  onOffset(offset: number): void;
}

/**
 * Visits the `pos` header of each uncompressed record (message format v2), and returns the number of records. It
 * allocates only when the file ID changes. Records without a valid `pos` are skipped.
 */
export function eachPosition(bytes: Buffer, visitor: PositionVisitor): number {
  let at = 0;
  const varint = (): number => {
    let zigzag = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = bytes[at++] ?? 0;
      zigzag |= (byte & 0x7f) << shift;
    }
    return (zigzag >>> 1) ^ -(zigzag & 1);
  };
  const skipSized = (): void => {
    const length = varint();
    if (length > 0) at += length;
  };
  /** Where the previous record's file ID is, with its colon. */
  let [idAt, idLength] = [0, 0];
  const visit = (start: number, end: number): void => {
    let same = 0;
    while (same < idLength && bytes[start + same] === bytes[idAt + same]) same += 1;
    if (idLength === 0 || same < idLength || start + idLength > end) {
      const colon = bytes.subarray(start, end).lastIndexOf(COLON);
      if (colon === -1) return;
      [idAt, idLength] = [start, colon + 1];
      visitor.onFile(bytes.toString("latin1", start, start + colon));
    }
    let offset = 0;
    for (let digit = start + idLength; digit < end; digit++) {
      const value = bytes[digit]! - DIGIT_0;
      if (value < 0 || value > 9) return;
      offset = offset * 10 + value;
    }
    if (start + idLength < end) visitor.onOffset(offset);
  };
  let records = 0;
  for (; at < bytes.length; records += 1) {
    const length = Math.max(0, varint());
    const end = Math.min(at + length, bytes.length);
    at += 1; // attributes
    while (bytes[at++]! >= 0x80); // timestamp delta
    varint(); // offset delta
    skipSized(); // key
    skipSized(); // value
    for (let headers = varint(); headers > 0 && at < end; headers--) {
      const nameLength = varint();
      const isPos = nameLength === 3 && (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16)) === POS;
      at += Math.max(0, nameLength);
      const valueLength = Math.max(0, varint());
      if (isPos) visit(at, Math.min(at + valueLength, end));
      at += valueLength;
    }
    at = end;
  }
  return records;
}

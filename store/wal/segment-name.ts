/** A segment's file name. Both numbers are written as 16 hex digits, so names sort in log order. */
export interface SegmentName {
  readonly sequence: number;
  readonly firstIndex: number;
}

/** The temporary name of the segment that is being preallocated. */
export const NEXT_SEGMENT = "next.tmp";

export function formatSegmentName(name: SegmentName): string {
  return `${hex64(name.sequence)}-${hex64(name.firstIndex)}.wal`;
}

/** Returns undefined if `name` isn't a segment name. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const match = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/.exec(name);
  if (match === null) return undefined;
  return {
    sequence: Number.parseInt(match[1] ?? "", 16),
    firstIndex: Number.parseInt(match[2] ?? "", 16),
  };
}

function hex64(value: number): string {
  return value.toString(16).padStart(16, "0");
}

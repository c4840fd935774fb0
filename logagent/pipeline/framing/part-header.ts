import type { PartMark } from "./types.ts";

/** The value of the header `part`: `2` for the second of a line or a group that goes on, `3/3` for the last of three. */
export function partHeader({ part, isLast }: PartMark): string {
  return isLast ? `${part}/${part}` : String(part);
}

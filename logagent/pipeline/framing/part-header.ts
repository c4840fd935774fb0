import type { PartMark } from "./types.ts";

/** The value of the `part` header: `2` for a second part that is not the last, `3/3` for the last of three. */
export function partHeader({ part, isLast }: PartMark): string {
  return isLast ? `${part}/${part}` : String(part);
}

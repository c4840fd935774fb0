// What became of a stream's skipped lines. This is kept in the skip journal, because a truncation removes the checkpoint.
import { z } from "zod";
import { type ByteRange, bytesIn, subtract, union } from "../../../base/byte-ranges.ts";
import { tryParseJson } from "../../../base/text/json.ts";

const summarySchema = z.object({
  path: z.string(),
  /** The lines in the unsent ranges, as far as the offset `countedTo`. */
  lines: z.number(),
  countedTo: z.number(),
  /** The lines that can no longer be sent, and when that was last noticed, in milliseconds since the Unix epoch. */
  lostLines: z.number(),
  lostAtMs: z.number(),
  /** The ranges that were replayed or lost since the previous summary. */
  settled: z.array(z.tuple([z.number(), z.number()]).readonly()),
});

export interface UnsentSkips extends z.infer<typeof summarySchema> {
  /** Skipped, and neither replayed nor lost. */
  ranges: ByteRange[];
}

export function newUnsentSkips(path: string): UnsentSkips {
  return { path, lines: 0, countedTo: 0, lostLines: 0, lostAtMs: 0, settled: [], ranges: [] };
}

/** Removes ranges, and returns the number of their lines. For a part of the ranges, it is estimated from the bytes. */
export function settle(unsent: UnsentSkips, ranges: readonly ByteRange[]): number {
  const before = unsent.ranges;
  unsent.ranges = subtract(before, ranges);
  const settled = subtract(before, unsent.ranges);
  if (settled.length === 0) return 0;
  const lines = Math.round((unsent.lines * bytesIn(settled)) / bytesIn(before));
  unsent.lines -= lines;
  unsent.settled = union([...unsent.settled, ...settled]);
  // A crash can lose the count, but not the range.
  return Math.max(1, lines);
}

export function encodeSummary({ ranges: _, ...summary }: UnsentSkips): string {
  return JSON.stringify(summary);
}

/** The skips before the first summary are left out: 0.4.0 wrote them, and kept no record of their replay. */
export function decodeUnsentSkips(journal: string): UnsentSkips | undefined {
  const summaries: z.infer<typeof summarySchema>[] = [];
  const skipped: ByteRange[] = [];
  for (const line of journal.split("\n").map((text) => tryParseJson(text))) {
    const summary = Array.isArray(line) ? undefined : summarySchema.safeParse(line).data;
    if (summary !== undefined) summaries.push(summary);
    else if (Array.isArray(line) && summaries.length > 0) skipped.push([line[0], line[1]]);
  }
  const last = summaries.at(-1);
  const ranges = subtract(union(skipped), union(summaries.flatMap(({ settled }) => settled)));
  return last && { ...last, settled: [], ranges };
}

import { TimeSlice } from "../../../base/async/slice.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import type { TailDeps } from "./context/tail-deps.ts";
import { LEFT_OUT } from "./shared/file-claims.ts";

/**
 * Sets the entry order of a new config synchronously. Then each file passes to the entry that now owns its first path. The rotated
 * files of that path go with it, so the entry's task finds them in order. A file without an owner keeps its entry, unless that entry
 * now excludes it. No scan begins until this is done.
 */
export async function followPaths(
  entries: readonly (Pick<FileEntry, "path" | "topic"> & Partial<FileEntry>)[],
  { checkpoints, claims, clock, scans }: Pick<TailDeps, "checkpoints" | "claims" | "clock" | "scans">,
): Promise<void> {
  const widened = entries.filter(
    (entry) => claims.leavesOutLess(entry) && checkpoints.wasApplied(entry.path),
  );
  claims.setOrder(entries);
  // Files that were rotated while excluded are not searched for. The same holds for files rotated before the entry existed.
  for (const { path } of widened) checkpoints.markApplied(path);
  const byPath = new Map(entries.map((entry) => [entry.path, { fields: {}, ...entry }]));
  await scans.runFirst(async () => {
    const slice = new TimeSlice(clock);
    for (const record of [...checkpoints.all()]) {
      const entry = claims.heirOf(record);
      const wasLeftOut = record.entry === LEFT_OUT;
      const heir = byPath.get(entry ?? "");
      if (entry === LEFT_OUT) checkpoints.assign(record, { entry, topic: record.topic });
      else if (heir !== undefined) {
        checkpoints.assign(record, { entry: heir.path, topic: topicOfFile(heir, record.path) });
        if (wasLeftOut) {
          checkpoints.apply(record, { kind: "seen", atMs: clock.wallMs() });
          checkpoints.apply(record, { kind: "gap closed" });
        }
      }
      if (slice.isOver) await slice.yieldTurn();
    }
  });
}

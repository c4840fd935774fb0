import type { Checkpoint, LossReason } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";

/**
 * Parts a content from its file, which was truncated or overwritten. The next search finds the copy, and reading resumes there.
 * Without a copy, that search writes the content off. `successor` is the record of the file's new content.
 */
export function cut(
  record: Checkpoint,
  { reason, successor }: { readonly reason: LossReason; readonly successor: Checkpoint | undefined },
  { deps, timing }: SourceContext,
): void {
  deps.checkpoints.apply(record, { kind: "cut", reason });
  delete record.doubted;
  // The file may have had more contents since the last look.
  if (successor !== undefined)
    deps.checkpoints.apply(successor, { kind: "gap opened", sinceMs: record.leftAtMs ?? record.seenAtMs });
  timing.searchSoon();
}

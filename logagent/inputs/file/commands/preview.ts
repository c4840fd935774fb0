import { systemClock as clock, sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { CodedError } from "../../../../base/errors.ts";
import { counted } from "../../../../base/text/format.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { hasMetadata } from "../../../../conf/collect/metadata-fields.ts";
import { binaryFileNotes } from "../../../files/system-binaries.ts";
import type { PreviewContext, RuleCounts } from "../../input.ts";
import { awaitsFill } from "../reader/late-fills.ts";
import { POLL_MS } from "../registry/poll-schedule.ts";
import { TailSource } from "../tail-source.ts";
import { SourceContext } from "../task/context.ts";

/** Throws CodedError "ENOFILE" if no file could be read. */
export async function previewFiles(entry: FileEntry, preview: PreviewContext): Promise<RuleCounts> {
  const { deps, follow, signal, note } = preview;
  if (entry.kubernetes?.volumes) {
    note("a preview reads the path on this host, not in pods' volumes");
    return await previewFiles({ ...entry, kubernetes: { ...entry.kubernetes, volumes: false } }, preview);
  }
  deps.owners.add(entry);
  // A preview doesn't ask the API server, so it has only the pod metadata that is in the path.
  const sources = hasMetadata(entry) ? await import("../metadata/sources.ts") : undefined;
  if (entry.kubernetes !== undefined)
    note("a preview has no labels or other metadata from the Kubernetes API");
  const context = new SourceContext(
    sources ? { ...entry, missingMetadata: "ship" } : entry,
    sources ? { ...deps, openMetadata: sources.openMetadataSource } : deps,
  );
  const source = new TailSource(context);
  signal.addEventListener("abort", () => void source.stop(), { once: true });
  try {
    do {
      await source.poll();
      if (follow) await sleepUnlessAborted(clock, POLL_MS, { signal });
    } while (follow && !signal.aborted);
    await source.idle();
    for (const file of source.files)
      if (!signal.aborted && awaitsFill(file, deps.clock.monotonicMs())) await source.shipWhole(file);
    await showIncompleteEnds(source, entry, preview);
    for (const problem of [...context.problems.list(), ...(context.metadata?.problems ?? [])])
      note(problem.message);
    for (const { message } of binaryFileNotes(context.binaryPaths)) note(message);
    if (source.openFiles > 0) return { ...context.totals, ...source.shipping.report.redactions.status };
    throw new CodedError("ENOFILE", `Cannot preview ${entry.path}: no readable file matches`);
  } finally {
    source.close();
  }
}

/** Shows the incomplete records at the ends of files, which an agent would hold back. */
async function showIncompleteEnds(
  source: TailSource,
  entry: FileEntry,
  preview: PreviewContext,
): Promise<void> {
  const { signal, note, showIncomplete } = preview;
  for (const file of source.files) {
    const unshipped = file.size - file.cursor.offset;
    if (unshipped <= 0 || file.hasUnread || signal.aborted) continue;
    const what = entry.multiline === undefined ? "line" : "record";
    note(
      `${file.stream.logPath}: the last ${what} (${counted(unshipped, "byte")}) may be incomplete, so the agent would wait for the rest`,
    );
    await showIncomplete(() => source.shipWhole(file));
  }
}

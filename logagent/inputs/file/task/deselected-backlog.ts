// An entry drops the lines of a container that it doesn't select. Lines that were already waiting while it did select the container
// are owed, so dropping them makes a gap.
import { NO_TOPIC } from "../../../outputs/output.ts";
import { linesOf } from "../../missing-lines.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { SourceContext } from "./context.ts";
import type { Streams } from "./streams.ts";

/** Call this if a file's lines have waited since its previous poll. */
export function noteBacklog({ checkpoint, size }: OpenFile, streams: Streams): void {
  const { metadata, settings } = streams.context;
  if (metadata?.decidesRules !== true || checkpoint.selected?.to === size) return;
  const current = settings.currentOf(checkpoint);
  if (current.kind !== "ready" || current.isUnfiltered === true || current.texts.topic === NO_TOPIC) return;
  const to = Math.min(size, current.until ?? size);
  if (to !== checkpoint.selected?.to)
    streams.dispatch(checkpoint, { kind: "selected", to, topic: current.texts.topic });
}

/** Call this when a shipment has got its settings. */
export function reportDeselected({ checkpoint, cursor }: OpenFile, { settings, deps }: SourceContext): void {
  const { selected } = checkpoint;
  if (selected === undefined || selected.to <= cursor.offset || settings.topicOf(checkpoint) !== NO_TOPIC)
    return;
  deps.onMissing?.({
    ...linesOf(checkpoint),
    fate: "deselected",
    ranges: [[cursor.offset, selected.to]],
    cause: "not shipped (its container is no longer selected)",
  });
  deps.checkpoints.writeBeforeCommit();
}

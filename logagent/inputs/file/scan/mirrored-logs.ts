import { unlessSystemError } from "../../../../base/errors.ts";
import { contentOf } from "../../../files/hash.ts";
import { currentPath, wasDeletedAt } from "../../../files/open.ts";
import type { Probe } from "../../../files/probe.ts";
import { hasSeenPastHeader } from "../../../state/checkpoints/checkpoint.ts";
import { compare } from "../stream/compare.ts";
import type { Stream } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";

/**
 * Warns if a new file has replaced a log and continues its bytes, as after rsync. It is shipped from its start all the same,
 * because a job may have printed the same lines again.
 */
export function warnIfMirrored(stream: Stream, probe: Probe, streams: Streams): void {
  const wasReplaced = (before: Stream) => {
    const file = streams.files.get(before);
    if (file !== undefined) return wasDeletedAt(file.fd, currentPath(probe.fd) ?? stream.logPath);
    return before.location === "missing" || before.location === "done";
  };
  const isContinued = ({ checkpoint }: Stream) =>
    checkpoint !== undefined &&
    hasSeenPastHeader({ seen: checkpoint.offset }) &&
    checkpoint.archiveKey === undefined &&
    unlessSystemError(() => compare(checkpoint, contentOf(probe, probe.size))) === "grown";
  const before = stream.path.streams.findLast((one) => one !== stream);
  if (before === undefined || !wasReplaced(before) || !isContinued(before)) return;
  streams.context.logger.warn(
    { path: stream.logPath, repeatedBytes: before.checkpoint?.seen },
    "file was replaced by a longer copy, and is shipped again from its start; if rsync mirrors it, use --append-verify or --inplace",
  );
}

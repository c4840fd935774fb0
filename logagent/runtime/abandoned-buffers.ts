import { readdirSync } from "node:fs";
import { join } from "node:path";
import { isMissing } from "../../base/errors.ts";
import { SINKS_FOLDER } from "../../conf/agent/sinks.ts";
import { problem } from "../../conf/diagnostics/problems.ts";
import type { EntryBacklog } from "../inputs/stop-goal.ts";
import { dataPath } from "../state/data-files.ts";
import type { SinkRuntime } from "./sink-runtime.ts";

/** What the disk buffers hold for entries and sinks that are no longer configured. The default sink comes first in `sinks`. */
export function abandonedBuffers(sinks: readonly SinkRuntime[]): readonly EntryBacklog[] {
  const folder = join(sinks[0]!.config.dataDir, SINKS_FOLDER);
  const ofRemovedSinks = namesIn(folder)
    ?.filter((name) => !sinks.some((sink) => sink.name === name))
    .map((name) => dataPath(join(folder, name), "diskBuffer"))
    .filter((path) => namesIn(path)?.length !== 0);
  return [
    ...sinks.flatMap((sink) => sink.bufferedWithoutTask()),
    ...(ofRemovedSinks ?? [folder]).map((path) => ({ path, bytes: undefined })),
  ].map((buffer) => ({ ...buffer, isPending: false, errors: [problem("buffer-without-entry", {})] }));
}

/** Undefined if the folder is unreadable. */
function namesIn(folder: string): readonly string[] | undefined {
  try {
    return readdirSync(folder);
  } catch (error) {
    return isMissing(error) ? [] : undefined;
  }
}

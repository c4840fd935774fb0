/** Applies `rateLimit` to estimated volumes, as if each log were written at a constant rate. */

import type { FileEntry } from "../../../conf/collect/entry.ts";
import { limitsDroppedBytes } from "../../../conf/collect/volume-fields.ts";
import { type PeriodVolume, sumVolumes } from "../../../conf/fleet/estimate-query.ts";

/** Enough for a byte in a petabyte. */
const BISECTIONS = 50;

/** One log's volume in a period, under one config. */
export interface LogVolume {
  readonly volume: PeriodVolume;
  /** How many such logs it stands for. */
  readonly weight: number;
  readonly entry: Pick<FileEntry, "path" | "rateLimit" | "sample">;
  readonly logPath: string;
  readonly pod: Readonly<Record<"namespace" | "pod", string>> | undefined;
}

/** The sum of the volumes. What exceeds a limit is skipped if the entry has `maxBacklogBytes`, and is only late otherwise. */
export function limitedVolume(logs: readonly LogVolume[], periodMs: number): PeriodVolume {
  const limited = [...Map.groupBy(logs, limitKey).values()].flatMap((sharing) => {
    const bytesMax = fairShareBytes(sharing, periodMs);
    return sharing.map(({ volume, weight, entry }) => {
      const excess = Math.max(0, volume.readBytes - bytesMax);
      if (entry.rateLimit?.maxBacklogBytes === undefined)
        return sumVolumes([{ ...volume, delayedBytes: excess }], weight);
      const { topics } = sumVolumes([volume], passedShare(volume, bytesMax));
      return sumVolumes([{ ...volume, topics, skippedBytes: excess }], weight);
    });
  });
  return sumVolumes(limited);
}

function limitKey({ entry: { path, rateLimit }, logPath, pod }: LogVolume): string {
  const { per = "entry" } = rateLimit ?? {};
  if (per === "entry") return JSON.stringify([path]);
  if (per === "file" || pod === undefined) return JSON.stringify([path, logPath]);
  return JSON.stringify([path, pod.namespace, per === "pod" ? pod.pod : ""]);
}

/** The most that one of the logs of a limit may read, by max-min fairness. */
function fairShareBytes(sharing: readonly LogVolume[], periodMs: number): number {
  const unlimited = Number.POSITIVE_INFINITY;
  const { bytesPerSecond = unlimited, linesPerSecond = unlimited, per } = sharing[0]?.entry.rateLimit ?? {};
  // The logs that a log stands for are in other files and pods, but probably in the same namespace.
  const sharesWithItsKind = ({ pod }: LogVolume) =>
    (per ?? "entry") === "entry" || (per === "namespace" && pod !== undefined);
  const fits = (bytesMax: number) => {
    let [bytes, lines] = [0, 0];
    for (const log of sharing) {
      const perSecond =
        (passedShare(log.volume, bytesMax) * (sharesWithItsKind(log) ? log.weight : 1) * 1000) / periodMs;
      const { readBytes, readLines, droppedBytes, droppedLines } = log.volume;
      bytes += perSecond * (readBytes - (limitsDroppedBytes(log.entry) ? 0 : droppedBytes));
      lines += perSecond * (readLines - droppedLines);
    }
    return bytes <= bytesPerSecond && lines <= linesPerSecond;
  };
  if (fits(unlimited)) return unlimited;
  let [low, high] = [0, Math.max(...sharing.map(({ volume }) => volume.readBytes))];
  for (let step = 0; step < BISECTIONS; step++) {
    const middle = (low + high) / 2;
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function passedShare({ readBytes }: PeriodVolume, bytesMax: number): number {
  return readBytes <= bytesMax ? 1 : bytesMax / readBytes;
}

/** Applies `rateLimit` to estimated volumes, as if each log were written at a constant rate. */

import type { FileEntry } from "../../../conf/collect/entry.ts";
import { limitsDroppedBytes } from "../../../conf/collect/volume-fields.ts";
import { sumVolumes, type Volume } from "../../../conf/fleet/estimate-query.ts";

/** Enough for a byte in a petabyte. */
const BISECTIONS = 50;

/** One log's volume in a period, under one config. */
export interface LogVolume {
  readonly volume: Volume;
  /** How many such logs it stands for. */
  readonly weight: number;
  readonly entry: Pick<FileEntry, "path" | "rateLimit" | "sample">;
  readonly logPath: string;
  readonly pod: Readonly<Record<"namespace" | "pod", string>> | undefined;
}

/** The sum of the volumes. What exceeds a limit is skipped if the entry has `maxBacklogBytes`, and is only late otherwise. */
export function limitedVolume(logs: readonly LogVolume[], periodMs: number): Volume {
  const limited = [...Map.groupBy(logs, limitKey).values()].flatMap((sharing) => {
    const bytesMax = fairShareBytes(sharing, periodMs);
    return sharing.map(({ volume, weight, entry }) => {
      const excess = Math.max(0, volume.bytesRead - bytesMax);
      if (entry.rateLimit?.maxBacklogBytes === undefined)
        return sumVolumes([{ ...volume, bytesDelayed: excess }], weight);
      const { topics } = sumVolumes([volume], passedShare(volume, bytesMax));
      return sumVolumes([{ ...volume, topics, bytesSkipped: excess }], weight);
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
      const { bytesRead, lines: linesRead, linesDropped } = log.volume;
      const droppedShare = limitsDroppedBytes(log.entry) || linesRead === 0 ? 0 : linesDropped / linesRead;
      bytes += perSecond * bytesRead * (1 - droppedShare);
      lines += perSecond * (linesRead - linesDropped);
    }
    return bytes <= bytesPerSecond && lines <= linesPerSecond;
  };
  if (fits(unlimited)) return unlimited;
  let [low, high] = [0, Math.max(...sharing.map(({ volume }) => volume.bytesRead))];
  for (let step = 0; step < BISECTIONS; step++) {
    const middle = (low + high) / 2;
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function passedShare({ bytesRead }: Volume, bytesMax: number): number {
  return bytesRead <= bytesMax ? 1 : bytesMax / bytesRead;
}

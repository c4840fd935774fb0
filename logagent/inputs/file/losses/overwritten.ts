import { fstatSync } from "node:fs";
import { isNamedAfter, unambiguousLivePaths } from "../../../../base/patterns/rotated-names.ts";
import { hasEndedInPlace } from "../../../state/checkpoints/checkpoint.ts";
import { presentPath } from "../disk/open-file.ts";
import { IDLE_MS, ROTATE_QUIET_MS } from "../held/rotation-times.ts";
import type { TailedFile, Usage } from "../held/tailed-file.ts";
import { isNoise } from "../identity/noise.ts";

/** Returns the usage of a file after a look that found its content unchanged. */
export function usageOf(file: TailedFile, nowMs: number): Usage {
  const quietMs = nowMs - file.grownAtMs;
  if (!file.generation.isLive && hasRotatedName(file))
    return quietMs >= ROTATE_QUIET_MS ? "at rest" : "rotated";
  return quietMs >= IDLE_MS ? "idle" : "in use";
}

/** Was a file rotated before it was rewritten? Then it has no new lines: `shred` has filled it with noise, or a job has redacted it. */
export function isOverwritten(file: TailedFile): boolean {
  const wasRotated = file.usage !== "in use" && file.usage !== "idle";
  return (wasRotated && hasRotatedName(file) && !hasSecondName(file)) || isShredded(file);
}

/** Is it a rotated file with noise in it? A pattern may have found it first under its rotated name. */
export function isShredded(file: TailedFile): boolean {
  if (!isNoise(file.fd)) return false;
  const path = presentPath(file.fd);
  return path === undefined || isRotated(file) || unambiguousLivePaths(path).length > 0;
}

/** Did the last look see all that the file had before it changed? */
export function wasAtRest(file: TailedFile): boolean {
  if (file.generation.isLive && hasEndedInPlace(file.recordOnDisk)) return true;
  return (
    file.usage === "idle" ||
    file.usage === "overwritten" ||
    (file.usage === "at rest" && isRotated(file) && !hasSecondName(file))
  );
}

/** Asks the kernel: the file may have gone back to its path since the last scan. */
export function isRotated(file: TailedFile): boolean {
  return file.isDeleted || hasRotatedName(file);
}

/** With a second name it may be the live file of another log. */
function hasSecondName({ fd }: TailedFile): boolean {
  return fstatSync(fd).nlink > 1;
}

function hasRotatedName({ fd, generation, isUnpacked }: TailedFile): boolean {
  const path = isUnpacked ? undefined : presentPath(fd);
  return path !== undefined && isNamedAfter(path, { log: generation.lane });
}

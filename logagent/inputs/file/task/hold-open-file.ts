// Keeps a task's file open for another task, so that it survives its deletion. scan/hand-over.ts has the other task's side.

import { fstatSync, openSync } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { checkpointOfHeld, type HeldFile, type HeldFiles, isFinished } from "../registry/held-files.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { TailDeps } from "./context.ts";

/** The caller checks that a descriptor is free. Does nothing if the file can't be opened again. */
export function holdOpenFile(
  { fd }: OpenFile,
  fields: Pick<HeldFile, "logPath" | "owner" | "hadCheckpoint">,
  deps: TailDeps & { readonly held: HeldFiles },
): void {
  const { held, registry, volumes } = deps;
  unlessSystemError(() => {
    const claims = new DisposableStack();
    const file = { ...fields, stats: statOpenFile(fd), fd: openSync(`/proc/self/fd/${fd}`, "r"), claims };
    claims.use(registry.descriptors.claim());
    claims.use(volumes?.hold(file.logPath, () => abandon(file, held, deps)));
    held.add(file);
  });
}

/** Closes files that no task will take. */
export function abandonHeldFiles(
  { held, ...deps }: Pick<TailDeps, "held" | "checkpoints" | "onMissing">,
  isAbandoned: (file: HeldFile) => boolean,
): void {
  if (held !== undefined) for (const file of held.all.filter(isAbandoned)) abandon(file, held, deps);
}

/** A deleted file without a checkpoint would leave no trace, so it gets a gap. */
function abandon(
  file: HeldFile,
  held: HeldFiles,
  { checkpoints, onMissing }: Pick<TailDeps, "checkpoints" | "onMissing">,
): void {
  const isUnknown = !isFinished(file) && checkpointOfHeld(file, checkpoints) === undefined;
  const stats = isUnknown ? fstatSync(file.fd) : undefined;
  const cause = "possible loss (deleted during a hand-over, and no task has taken it)";
  if (stats?.nlink === 0 && stats.size > 0)
    onMissing?.({ ...file.owner, fate: "possibly-lost", path: file.logPath, cause });
  held.release(file);
}

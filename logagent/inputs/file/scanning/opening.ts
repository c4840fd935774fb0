import { NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import { type OpenedFile, openAgain } from "../disk/open-file.ts";
import { mintUnseen } from "../identity/mint-record.ts";
import type { Generation, State } from "../lanes/generation.ts";
import type { NamedFile } from "../lanes/scan-result.ts";

/** The prefix of the subject of a problem with a rotated file. The problem ends when a search no longer tries that path. */
export const ABOUT_ROTATED = "moved to ";

/** The state of a generation after a step. `changed`: the lane is no longer as the scan saw it. */
export type StepResult = Exclude<State, "drained"> | "changed";

/** A step that opens a file. */
export interface Opening {
  readonly generation: Generation;
  readonly file: NamedFile;
  /** False: the generation has to wait. It is opened only for a moment, to keep its record up to date. */
  readonly hasTurn: boolean;
  /** The scan may have missed an older generation, so the gap of the lane stays open. */
  readonly isUnsure: boolean;
  /** The task is wide, its file system keeps exact times, and a full kernel tick has passed since the scan saw the file. */
  readonly trustsStamp: boolean;
}

/** Opens the file of a step. If that fails, the reason is among the task's problems. */
export function openSighted(opening: Opening, context: SourceContext): OpenedFile | StepResult {
  const { checkpoints, clock, openFiles } = context.deps;
  const { generation, file } = opening;
  const opened = openAgain(file, context.openLimits);
  if (opened.kind !== "refused") return opened.kind === "open" ? opened : "changed";
  context.problems.set(aboutOf(opening), opened.problem);
  const isUnseen =
    !generation.isLive && generation.record === undefined && checkpoints.find(file.stats).length === 0;
  if (isUnseen)
    mintUnseen(
      { ...file, lane: generation.lane },
      { fingerprint: NO_BYTES, seen: Number(file.stats.size) },
      context,
    );
  if (opened.problem.code !== "out-of-descriptors") return "found";
  openFiles.exhausted(clock.monotonicMs());
  return "waiting";
}

/** The subject of a problem with the file of a step. */
export function aboutOf({ generation, file }: Opening): string {
  return generation.isMatched ? file.path : `${ABOUT_ROTATED}${file.path}`;
}

import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import type { FileIdentity } from "../../../state/checkpoints/checkpoint.ts";

/** Tells the files that the agent writes itself. */
export interface OwnFiles {
  /** Goes up when more files may have become its own. */
  readonly version: number;
  /** Words that follow "it is". Undefined: the file may be read. `path` has its links resolved. */
  whatIs(path: string, file: FileIdentity): string | undefined;
}

/** The problem of an entry that matches a file of the agent. `real` is the path with its links resolved. Undefined: it is no such file. */
export function ownFileProblem(
  { path, stats, real }: { readonly path: string; readonly stats: FileIdentity; readonly real: string },
  own: OwnFiles | undefined,
): Problem | undefined {
  const what = own?.whatIs(real, stats);
  return what === undefined ? undefined : problem("own-output", { path, reason: what });
}

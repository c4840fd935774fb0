import { errorCode } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import type { Glob } from "../../../../base/patterns/glob.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import type { FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import { fileErrorProblem, wrongTypeProblem } from "./file-problems.ts";
import type { FileStamp } from "./file-stamp.ts";

/** What a scan keeps of each file. A whole stat has many more fields. */
export interface FileStats extends FileIdentity, Omit<FileStamp, "birthtimeNs"> {
  readonly hasOneName: boolean;
}

/** The result of a stat on a path that a pattern matches. */
export type FileAt =
  | { readonly kind: "file"; readonly stats: FileStats }
  | { readonly kind: "none" }
  /** The path is not a regular file, or access is denied. */
  | { readonly kind: "strange"; readonly problem: Problem };

export function fileAt(path: string, globs: readonly Glob[]): FileAt {
  try {
    const stats = statFile(path);
    if (stats?.isFile()) {
      const { dev, ino, birthtimeNs, size, mtimeNs, ctimeNs, nlink } = stats;
      return {
        kind: "file",
        stats: { dev, ino, birthtimeNs, size, mtimeNs, ctimeNs, hasOneName: nlink === 1n },
      };
    }
    // A pattern that also matches folders is no mistake.
    const isNamed = globs.some((glob) => glob.isLiteral && glob.literalPrefix === path);
    if (stats === undefined || (stats.isDirectory() && !isNamed)) return { kind: "none" };
    return { kind: "strange", problem: wrongTypeProblem(path, stats) };
  } catch (error) {
    if (errorCode(error) === "ENOTDIR") return { kind: "none" };
    return { kind: "strange", problem: fileErrorProblem("stat", path, error) };
  }
}

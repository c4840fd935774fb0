import { compileGlob, matchesAny } from "../../../../base/patterns/glob.ts";

/** The paths that may be opened. Pass the path that the kernel gives for an open descriptor, with links resolved. */
export interface AllowList {
  readonly patterns: readonly string[];
  allows(path: string): boolean;
}

/** Compiles the `allow` option; names that start with a dot are included. Throws CodedError "EGLOB". */
export function compileAllowList(patterns: readonly string[]): AllowList {
  const globs = patterns.flatMap((pattern) => compileGlob(pattern, { dot: true }));
  return { patterns, allows: (path) => matchesAny(globs, path) };
}

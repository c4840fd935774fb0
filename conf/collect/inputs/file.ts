import { z } from "zod";

/** Patterns that leave files out of one entry's path. */
const EXCLUDED_PATTERNS_MAX = 64;

/** A pattern of files, absolute. It may begin with a variable that stands for the folder. */
function pathPattern(expected: string) {
  return z
    .string()
    .refine((path) => path.startsWith("/") || /^\$\{[^{},]+\}/.test(path), expected)
    .refine((path) => !path.includes("\0"), "a path without NUL, which no file name has")
    .max(4096);
}

export const pathField = pathPattern("an absolute path");

export const excludePathsField = z
  .array(pathPattern('a pattern of whole paths ("/**/*.gz" for all that end in .gz)'))
  .max(EXCLUDED_PATTERNS_MAX)
  .default([]);

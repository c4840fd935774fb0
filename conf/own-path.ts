import { z } from "zod";

/** A path in the agent's own config: of a file, a folder, or a pattern of them. */
export const ownPath = z
  .string()
  .min(1, "a path")
  .refine((value) => !/^~(\/|$)/.test(value), "a path without ~, which only a shell knows")
  .refine((value) => !value.includes("\0"), "a path without NUL, which no file name has");

import { z } from "zod";
import { patternProblem } from "../base/patterns/linear-pattern.ts";

/**
 * JSON and double quotes of YAML make a backspace of `\b` before the pattern is read, and no line has one: a password would not be
 * redacted, and nobody would know. Other escapes (`\t`, `\n`, `\f`) mean the same in both.
 */
const NO_BACKSPACE =
  'a pattern without backspaces: "\\b" is one in JSON, write "\\\\b" for the edge of a word, "\\\\x08" for a backspace';

/** A regular expression in RE2's syntax: linear time, no back-references, no look-around. */
export const patternField = z
  .string()
  .min(1)
  .superRefine((text, context) => {
    if (text.includes("\b")) {
      context.addIssue({ code: "custom", message: NO_BACKSPACE });
      return;
    }
    const problem = patternProblem(text);
    if (problem !== undefined) {
      context.addIssue({ code: "custom", message: `a pattern that compiles: ${problem}` });
    }
  });

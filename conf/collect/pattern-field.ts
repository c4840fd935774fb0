import { z } from "zod";
import { patternProblem } from "../../base/patterns/linear-pattern.ts";

/**
 * JSON and double-quoted YAML turn `\b` into a backspace, which no line contains, so a redaction would silently fail.
 * Other escapes (`\t`, `\n`, `\f`) mean the same in a string and in a regex.
 */
const NO_BACKSPACE =
  'a regular expression without a backspace character ("\\b" in JSON): write "\\\\b" for a word boundary, or "\\\\x08" to match a backspace';

/** A regular expression in RE2 syntax: linear time, no backreferences, no lookaround. */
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
      context.addIssue({ code: "custom", message: `a valid regular expression: ${problem}` });
    }
  });

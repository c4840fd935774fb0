import { compileGroups } from "../base/named-groups.ts";
import { patternProblem } from "../base/patterns/linear-pattern.ts";
import { patternField } from "./pattern-field.ts";

/** A pattern that is looked for in the path of each file; its named groups are variables. */
export const pathPatternField = patternField.superRefine((text, context) => {
  if (patternProblem(text) !== undefined) return;
  const names = compileGroups(text).names.map((name) => name.toLowerCase());
  const refuse = (message: string) => context.addIssue({ code: "custom", message });
  if (names.length === 0) refuse('a pattern with a named group, as in "/pods/(?P<namespace>[^_]+)_"');
  if (new Set(names).size < names.length) refuse("groups whose names differ by more than case");
});

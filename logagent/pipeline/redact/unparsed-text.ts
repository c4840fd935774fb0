import { compilePattern, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { GENERATED } from "../../../base/patterns/pattern-set.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { parsedNames } from "../../../conf/collect/parse/parse-field.ts";
import { fieldNamePattern, withoutTarget } from "./field-names.ts";

/**
 * Whether a line that fails to parse is shipped without its text. That is the default if a rule names a column or a
 * pattern's field, because nothing in such a line shows where that field is.
 */
export function omitsUnparsed({ parse, redact }: Entry): boolean {
  const secretNames = redact.flatMap(({ fields = [] }) => fields);
  if (parse === undefined || parse.omitUnparsed !== undefined || secretNames.length === 0)
    return parse?.omitUnparsed ?? false;
  const isSecret = compilePattern(fieldNamePattern(withoutTarget(secretNames, parse.target)), GENERATED);
  return (parsedNames({ ...parse, decode: undefined }) ?? []).some((name) => isSecret.test(rangeOf(name)));
}

import { compilePattern } from "../../../base/patterns/linear-pattern.ts";
import { EXPRESSION_LIMITS, type Expression } from "../../../conf/collect/parse/expressions.ts";
import { type Parser, STRING } from "./fields.ts";
import { dottedPath, type FieldNaming, ShapeTree } from "./shapes.ts";

export const NO_MATCH = "the line does not match the pattern";

/** Parses a line with the first expression that matches. A group that does not participate gives no field. */
export function patternParser(
  expressions: readonly Expression[],
  naming: Omit<FieldNaming, "pathOf">,
): Parser {
  const compiled = expressions.map(({ pattern, fields }) => ({
    pattern: compilePattern(pattern, EXPRESSION_LIMITS),
    keys: fields.map(({ name }) => Buffer.from(name)),
    shapes: new ShapeTree({
      pathOf: dottedPath,
      typeOf: (name) => naming.typeOf(name) ?? fields.find((field) => field.name === name)?.type,
    }),
  }));
  return (line, fields, meter) => {
    for (const { pattern, keys, shapes } of compiled) {
      const bounds = pattern.find(line, line.start, meter);
      if (bounds === undefined) continue;
      fields.begin(line, shapes);
      fields.isPartial = bounds[0] !== line.start || bounds[1] !== line.end;
      for (let group = 0; group < keys.length; group++) {
        const start = bounds[2 + 2 * group]!;
        if (start !== -1) fields.set(fields.addNamed(keys[group]!), STRING, start, bounds[3 + 2 * group]!);
      }
      return undefined;
    }
    return NO_MATCH;
  };
}

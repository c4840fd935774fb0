import { grokExpression } from "./expressions.ts";
import type { Parse } from "./parse-field.ts";

/** Warnings for grok expressions that are valid, but can give another result than in Logstash. */
export function grokWarnings({ parse }: { readonly parse?: Parse | undefined }): readonly string[] {
  const parsers = [
    { path: "parse", parser: parse },
    ...(parse?.decode ?? []).map(({ parser }, index) => ({ path: `parse.decode[${index}].parser`, parser })),
  ];
  return parsers.flatMap(({ path, parser: { grok = [], definitions } = {} }) =>
    [grok].flat().flatMap((one, index) => {
      const compiled = grokExpression(one, definitions);
      const field = `${path}.grok${Array.isArray(grok) ? `[${index}]` : ""}`;
      const differences = "problem" in compiled ? [] : (compiled.differences ?? []);
      return differences.map((difference) => `field "${field}" ${difference}`);
    }),
  );
}

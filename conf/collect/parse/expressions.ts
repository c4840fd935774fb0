import { compilePattern, type PatternLimits, patternProblem } from "../../../base/patterns/linear-pattern.ts";
import { nearestHint } from "../../schema/suggestions.ts";
import { GROK_PATTERNS } from "./grok-patterns.ts";

export const FIELD_TYPES = ["string", "integer", "float", "boolean"] as const;
export type FieldType = (typeof FIELD_TYPES)[number];

/** An expression describes a whole line, so it may be larger than other patterns. */
export const EXPRESSION_LIMITS: PatternLimits = { characters: 32 * 1024, steps: 5000 };

interface Field {
  readonly name: string;
  readonly type: FieldType | undefined;
}

/** A regular expression, and the field that each of its named groups fills. */
export interface Expression {
  readonly pattern: string;
  readonly fields: readonly Field[];
}

export type Compiled = Expression | { readonly problem: string };

const GROK_TYPES = new Map<string, FieldType>([
  ...FIELD_TYPES.map((type) => [type, type] as const),
  ["int", "integer"],
  ["long", "integer"],
  ["double", "float"],
]);
/** An escape, a character class, `%{PATTERN:field:type}`, or the start of a named group. */
const GROK_TOKEN =
  /\\.|\[\^?\]?(?:\\.|\[:\^?\w+:\]|[^\]\\])*\]|%\{(?<definition>\w+)(?::(?<field>[^:{}]+)(?::(?<type>[^:{}]*))?)?\}|\(\?P?<(?<group>[\w.@[\]-]+)>/gs;

class GrokError extends Error {}

export function regexExpression(pattern: string): Compiled {
  const problem = patternProblem(pattern, EXPRESSION_LIMITS);
  if (problem !== undefined) return { problem };
  const { names } = compilePattern(pattern, EXPRESSION_LIMITS);
  return { pattern, fields: names.map((name) => ({ name, type: undefined })) };
}

/** Expands the `%{…}` references. Groups get generated names, because a field name may repeat or contain dots. */
export function grokExpression(grok: string, definitions: Readonly<Record<string, string>> = {}): Compiled {
  const known = new Map(Object.entries({ ...GROK_PATTERNS, ...definitions }));
  const fields: Field[] = [];
  const openGroup = (name: string, type: string | undefined) =>
    `(?P<f${fields.push({ name: dottedName(name), type: typeNamed(type) }) - 1}>`;
  let characters = 0;
  const expand = (text: string, parents: readonly string[]): string => {
    characters += text.length;
    if (characters > EXPRESSION_LIMITS.characters)
      throw new GrokError(`it expands to more than ${EXPRESSION_LIMITS.characters} characters`);
    return text.replace(
      GROK_TOKEN,
      (token, definition?: string, field?: string, type?: string, group?: string) => {
        if (group !== undefined) return openGroup(group, undefined);
        if (definition === undefined) return token;
        const body = known.get(definition);
        if (body === undefined)
          throw new GrokError(
            `%{${definition}} is not defined${nearestHint(definition, [...known.keys()], "")}`,
          );
        if (parents.includes(definition)) throw new GrokError(`%{${definition}} refers to itself`);
        return `${field === undefined ? "(?:" : openGroup(field, type)}${expand(body, [...parents, definition])})`;
      },
    );
  };
  try {
    // In Logstash's Ruby syntax, (?m) also lets a dot match a newline.
    const pattern = expand(grok.replace(/^\(\?m\)/, "(?ms)"), []);
    const problem = patternProblem(pattern, EXPRESSION_LIMITS);
    if (problem === undefined) return { pattern, fields };
    // Positions in the expansion mean nothing to the user, so prefer an error in the text as written.
    const written = grok.replace(GROK_TOKEN, (token) =>
      "x".repeat(token.length).replace(/^x/, token[0] === "(" ? "(" : "x"),
    );
    return { problem: patternProblem(written, EXPRESSION_LIMITS) ?? `after expansion, ${problem}` };
  } catch (error) {
    if (error instanceof GrokError) return { problem: error.message };
    throw error;
  }
}

/** Logstash writes `http.status` as `[http][status]`. */
function dottedName(name: string): string {
  return name.replace(/^\[(.*)\]$/, "$1").replaceAll("][", ".");
}

function typeNamed(name: string | undefined): FieldType | undefined {
  if (name === undefined || GROK_TYPES.has(name)) return GROK_TYPES.get(name ?? "");
  throw new GrokError(`the type "${name}" is unknown${nearestHint(name, [...GROK_TYPES.keys()])}`);
}

import { overlaps } from "../../../conf/collect/common-fields.ts";
import { expressionsOf, type Parse } from "../../../conf/collect/parse/parse-field.ts";
import { auditdParser } from "./auditd.ts";
import { seeingThroughColors } from "./colors.ts";
import { convertTypes } from "./convert.ts";
import { withDecoding } from "./decode.ts";
import { delimitedParser } from "./delimited.ts";
import type { Parser } from "./fields.ts";
import { jsonParser } from "./json-scanner.ts";
import { logfmtParser } from "./logfmt.ts";
import { patternParser } from "./patterns.ts";
import type { FieldNaming } from "./shapes.ts";

/** Compiles an entry's `parse`. See {@link compileSplitter}. */
export function compileParser(parse: Parse, usedNames: readonly string[]): Parser {
  const split = compileSplitter(parse, usedNames);
  return (line, fields, meter) => split(line, fields, meter) ?? convertTypes(fields);
}

/**
 * A parser that does not convert the fields to their types. `usedNames` are the dotted names that later stages refer to.
 * A nested JSON object is split into its members only if one of these is inside it, and is otherwise copied as it is.
 * `droppedNames` are the fields that the record will not have.
 */
export function compileSplitter(
  parse: Parse,
  usedNames: readonly string[],
  droppedNames: readonly string[] = [],
): Parser {
  const types = new Map(Object.entries(parse.types ?? {}));
  const opened = new Set([...usedNames, ...types.keys()].flatMap(parentsOf));
  // If a later stage names `_a`, dropping `a` must not remove it yet.
  const dropped = droppedNames.filter(
    (name) => !usedNames.some((used) => overlaps(used, name.replace(/[^.]*$/, "_$&"))),
  );
  const split = parserOf(
    parse,
    { typeOf: (name) => types.get(name), isOpened: (name) => opened.has(name) },
    dropped,
  );
  return (line, fields, meter, rewriter) =>
    line.start === line.end ? "the line is empty" : split(line, fields, meter, rewriter);
}

function parserOf(
  parse: Parse,
  naming: Omit<FieldNaming, "pathOf">,
  droppedNames: readonly string[],
): Parser {
  const { decode = [], expandKeys = false, ...plain } = parse;
  if (decode.length > 0 || expandKeys) {
    const lineParser = parse.preset === "json" ? undefined : parserOf(plain, naming, []);
    const rules = decode.map((rule) => ({ ...rule, read: rule.parser && compileParser(rule.parser, []) }));
    return withDecoding(
      { json: seeingThroughColors(jsonParser(naming)), lineParser },
      { rules, expandKeys },
      droppedNames,
    );
  }
  return seeingThroughColors(formatParser(parse, naming));
}

function formatParser(parse: Parse, naming: Omit<FieldNaming, "pathOf">): Parser {
  if (parse.preset === "json") return jsonParser(naming);
  if (parse.preset === "logfmt") return logfmtParser(naming);
  if (parse.preset === "auditd") return auditdParser(naming);
  if (parse.columns !== undefined) return delimitedParser(parse, naming);
  return patternParser(expressionsOf(parse), naming);
}

/** `a.b.c` gives `a` and `a.b`. */
function parentsOf(name: string): readonly string[] {
  return [...name.matchAll(/\./g)].map(({ index }) => name.slice(0, index));
}

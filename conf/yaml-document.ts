import { Composer, type CST, type Document, Lexer, type LineCounter, Parser, YAMLParseError } from "yaml";
import { invariant } from "../base/invariant.ts";
import { NESTING_MAX, TOO_DEEP } from "./schema/nesting.ts";
import type { YamlMistake } from "./schema/yaml-issues.ts";

/** Besides the open collections, the parser's stack holds the document and the current scalar. */
const STACK_MAX = NESTING_MAX + 2;

/**
 * The library's `parseDocument()` with a nesting limit, which it lacks. Its parser is iterative and its composer is recursive, so the
 * limit is checked between the two, token by token.
 */
export function parseYamlDocument(text: string, lines: LineCounter): Document.Parsed | YamlMistake {
  const parser = new Parser(lines.addNewLine);
  const tokens: CST.Token[] = [];
  lines.addNewLine(0);
  for (const lexeme of new Lexer().lex(text)) {
    const { offset } = parser;
    for (const token of parser.next(lexeme)) tokens.push(token);
    if (parser.stack.length > STACK_MAX) return { offset, sentence: TOO_DEEP };
  }
  tokens.push(...parser.end());
  // `uniqueKeys` would compare each key of a mapping with every other one.
  const composer = new Composer({ stringKeys: true, uniqueKeys: false });
  const [document, second] = composer.compose(tokens, true, text.length);
  invariant(document !== undefined, "the composer makes a document of an empty text too");
  if (second !== undefined)
    document.errors.push(new YAMLParseError([second.range[0], second.range[1]], "MULTIPLE_DOCS", ""));
  return document;
}

import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  type ParsedNode,
  Parser,
  Scalar,
  visit,
  type YAMLMap,
  YAMLParseError,
} from "yaml";
import { errorMessage } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { isTooDeep, NESTING_MAX, TOO_DEEP } from "./nesting.ts";
import {
  describeYamlError,
  duplicateKey,
  groupedNumber,
  unknownTag,
  valueIssue,
  type YamlIssue,
} from "./yaml-issues.ts";

/** A parsed YAML document with source positions. */
export interface YamlText {
  readonly value: unknown;
  /** The position (`line 3, column 5`) of the deepest element of `path` that is in the text. */
  placeOf(path: readonly PropertyKey[]): string | undefined;
  /** A mapping's keys in source order. A JavaScript object would put keys such as `10` first. */
  namesAt(path: readonly PropertyKey[]): readonly string[];
}

/** The parser counts a BOM as a column, and then misreads lists. */
const BYTE_ORDER_MARKS = /^\ufeff+/;
/** Typographic spaces, which look like indentation but are ordinary characters to YAML. */
const TYPOGRAPHIC_SPACES = /[\u00a0\u2000-\u200a\u202f\u205f\u3000]/g;
/** A line's indentation, list dashes and key up to its value, or its trailing whitespace. */
const LAYOUT = /^[^\S\n]*(?:-[^\S\n]+)*(?:[\w.-]+:[^\S\n]+)?|(?<![^\S\n])[^\S\n]+$/gm;

/**
 * Parses hand-written YAML. `problem` gives the position of the first error and a suggested fix.
 *
 * With `keepsSpelling`, a number or boolean that would not round-trip stays a string: `010` is not 10 in a password,
 * and `10.000` may mean ten thousand. `valuesMax` enables merge keys (`<<`), and replaces the limit on aliases.
 */
export function readYaml(
  written: string,
  { keepsSpelling, valuesMax }: { readonly keepsSpelling: boolean; readonly valuesMax?: number },
): YamlText | { readonly problem: string } {
  // Keep the columns as an editor shows them, so that error positions are right.
  const text = written
    .replace(BYTE_ORDER_MARKS, "")
    .replace(LAYOUT, (layout) => layout.replace(TYPOGRAPHIC_SPACES, " "));
  const lines = new LineCounter();
  const placed = (offset: number, sentence: string) => {
    const { line, col } = lines.linePos(offset);
    return { problem: `line ${line}, column ${col}: ${sentence}` };
  };
  const document = parseYamlDocument(text, lines);
  if ("sentence" in document) return placed(document.offset, document.sentence);
  const [error] = document.errors;
  const duplicate = duplicateKey(document);
  if (duplicate !== undefined && (error === undefined || duplicate.offset < error.pos[0]))
    return placed(duplicate.offset, `invalid YAML: ${duplicate.sentence}`);
  if (error !== undefined) {
    const { offset, sentence } = describeYamlError(error, text, document);
    return placed(offset, `invalid YAML: ${sentence}`);
  }
  const issue = unknownTag(document, text) ?? firstValueIssue(document);
  if (issue !== undefined) return placed(issue.offset, issue.sentence);
  if (keepsSpelling) visit(document, { Scalar: (_, scalar) => keepSpelling(scalar) });
  else {
    const grouped = firstValueIssue(document, groupedNumber);
    if (grouped !== undefined) return placed(grouped.offset, grouped.sentence);
  }
  try {
    const read =
      valuesMax === undefined
        ? { value: document.toJS({ maxAliasCount: 100 }) }
        : expandedValue(document.contents, { valuesMax });
    if ("sentence" in read) return placed(read.offset, read.sentence);
    // Aliases can nest deeper than the text does.
    if (isTooDeep(read.value)) return { problem: TOO_DEEP };
    return {
      value: read.value,
      placeOf: (path) => placeOf(document, lines, path),
      namesAt: (path) => namesOf(document.getIn(path, true)),
    };
  } catch (cause) {
    return { problem: `invalid YAML: ${errorMessage(cause)}` };
  }
}

function firstValueIssue(
  document: Document.Parsed,
  issueOf: (node: Node, document: Document) => string | undefined = valueIssue,
): YamlIssue | undefined {
  let found: YamlIssue | undefined;
  const anchors = new Set<string>();
  visit(document, {
    Node: (_, node) => {
      if (node.anchor !== undefined) anchors.add(node.anchor);
      if (isAlias(node) && anchors.has(node.source)) return undefined;
      const sentence = issueOf(node, document);
      if (sentence === undefined) return undefined;
      found = { offset: (node as ParsedNode).range[0], sentence };
      return visit.BREAK;
    },
  });
  return found;
}

function namesOf(section: unknown): readonly string[] {
  return isMap(section) ? section.items.flatMap(({ key }) => (isScalar(key) ? String(key.value) : [])) : [];
}

function keepSpelling(scalar: Scalar): void {
  const { value, source } = scalar;
  const isSpelled = typeof value === "number" || typeof value === "boolean";
  if (isSpelled && source !== undefined && String(value) !== source) scalar.value = source;
}

function placeOf(document: Document, lines: LineCounter, path: readonly PropertyKey[]): string | undefined {
  let offset = path.length === 0 && document.contents ? startOf(document.contents) : undefined;
  for (let depth = path.length; depth > 0 && offset === undefined; depth -= 1) {
    offset = offsetOf(document, path.slice(0, depth - 1), path[depth - 1]);
  }
  if (offset === undefined) return undefined;
  const { line, col } = lines.linePos(offset);
  return `line ${line}, column ${col}`;
}

function offsetOf(
  document: Document,
  parents: readonly PropertyKey[],
  step: PropertyKey | undefined,
): number | undefined {
  const parent = parents.length === 0 ? document.contents : document.getIn(parents, true);
  if (isMap(parent)) {
    const pair = parent.items.find(({ key }) => isScalar(key) && String(key.value) === step);
    if (isNode(pair?.key)) return startOf(pair.key);
  }
  const node = document.getIn([...parents, step], true);
  return isNode(node) ? startOf(node) : undefined;
}

function startOf(node: Node): number | undefined {
  return node.range?.[0];
}

/** Besides the open collections, the parser's stack holds the document and the current scalar. */
const STACK_MAX = NESTING_MAX + 2;

/**
 * The library's `parseDocument()` with a nesting limit, which it lacks. Its parser is iterative and its composer is recursive, so the
 * limit is checked between the two, token by token.
 */
function parseYamlDocument(text: string, lines: LineCounter): Document.Parsed | YamlIssue {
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
  invariant(document !== undefined, "the composer returns a document even for empty input");
  if (second !== undefined)
    document.errors.push(new YAMLParseError([second.range[0], second.range[1]], "MULTIPLE_DOCS", ""));
  return document;
}

interface Anchored {
  readonly value: unknown;
  /** The number of values in it, with aliases expanded. */
  readonly values: number;
}

/**
 * Converts a document that may have thousands of aliases, for each of which the library would search the whole
 * document. Supports merge keys (`<<`). `valuesMax` counts expanded aliases, to stop a billion laughs attack.
 */
function expandedValue(
  contents: ParsedNode | null,
  { valuesMax }: { readonly valuesMax: number },
): { readonly value: unknown } | YamlIssue {
  const expansion = new Expansion(valuesMax);
  const value = expansion.of(contents);
  return expansion.issue ?? { value };
}

class Expansion {
  /** The first error. */
  issue: YamlIssue | undefined;
  readonly #valuesMax: number;
  readonly #anchors = new Map<string, Anchored>();
  #values = 0;

  constructor(valuesMax: number) {
    this.#valuesMax = valuesMax;
  }

  of(node: ParsedNode | null): unknown {
    if (node === null || this.issue !== undefined) return null;
    const valuesBefore = this.#values;
    const value = this.#valueOf(node);
    if (node.anchor !== undefined)
      this.#anchors.set(node.anchor, { value, values: this.#values - valuesBefore });
    if (this.#values > this.#valuesMax)
      this.#fail(node, `the file has more than ${this.#valuesMax} values after expanding aliases`);
    return value;
  }

  #valueOf(node: ParsedNode): unknown {
    if (isAlias(node)) {
      const anchored = this.#anchors.get(node.source);
      if (anchored === undefined) this.#fail(node, "this alias refers to a value that contains it");
      this.#values += anchored?.values ?? 0;
      return anchored?.value;
    }
    this.#values += 1;
    if (isSeq(node)) return node.items.map((item) => this.of(item));
    return isMap(node) ? this.#sectionOf(node) : node.value;
  }

  /** A mapping's own keys override merged ones, and earlier merges override later ones. */
  #sectionOf({ items }: YAMLMap.Parsed): object {
    const fields = new Map<string, unknown>();
    for (const { key, value: node } of items) {
      const name = String(this.of(key));
      const value = this.of(node);
      if (name !== "<<" || !isScalar(key) || key.type !== Scalar.PLAIN) {
        fields.set(name, value);
        continue;
      }
      for (const other of [value].flat()) {
        if (typeof other !== "object" || other === null || Array.isArray(other))
          this.#fail(key, "the merge key << requires a mapping, or an alias of one");
        else for (const [one, part] of Object.entries(other)) if (!fields.has(one)) fields.set(one, part);
      }
    }
    return Object.fromEntries(fields);
  }

  #fail({ range: [offset] }: ParsedNode, sentence: string): void {
    this.issue ??= { offset, sentence };
  }
}

// The forms in which a consumer may read a text whose format is unknown.
import { compilePattern, type LinearPattern, type Meter } from "../../../base/patterns/linear-pattern.ts";
import { doubledQuotes, type Escaping, GO_ESCAPES } from "../parse/escapes.ts";
import type { Span } from "../parse/span.ts";

/** How often a text is unescaped in turn. This exceeds what `parse.decode` can do. */
export const LEVELS_MAX = 20;

export class Forms {
  /** Matches any text that has more than one form. */
  readonly hint: string;
  readonly #hint: LinearPattern;
  readonly #doubledQuote: LinearPattern;
  readonly #quotes: Escaping;
  readonly #meter: Meter;

  /** `quote` is the ASCII character that CSV writes twice. */
  constructor(quote: string, meter: Meter) {
    const twice = String.raw`\x{${quote.charCodeAt(0).toString(16)}}`.repeat(2);
    // An empty string, as in `a="" b=1` or `["",""]`, is not an escape.
    const doubledQuote = String.raw`${twice}[^\s,;}\])]|[^\s,;=:\[(]${twice}`;
    this.hint = String.raw`\\|${doubledQuote}`;
    this.#hint = compilePattern(this.hint);
    this.#doubledQuote = compilePattern(doubledQuote);
    this.#quotes = doubledQuotes(quote.charCodeAt(0));
    this.#meter = meter;
  }

  /** The text itself, and the text after each of up to `rounds` rounds of unescaping. The plainest form comes last. */
  of(span: Span, rounds = LEVELS_MAX): readonly Span[] {
    if (!this.#hint.test(span, this.#meter)) return [span];
    const forms = withoutBackslashes(span, rounds);
    if (!this.#doubledQuote.test(span, this.#meter)) return forms;
    return [...forms, ...withoutBackslashes(span.unescaped(this.#quotes), rounds)];
  }
}

function withoutBackslashes(span: Span, rounds: number): Span[] {
  const forms = [span];
  for (let text = span; forms.length <= rounds; ) {
    const plain = text.unescaped(GO_ESCAPES);
    if (plain === text) break;
    forms.push(plain);
    text = plain;
  }
  return forms;
}

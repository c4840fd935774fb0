// The forms in which a consumer may read a text whose format is unknown.
import { compilePattern, type LinearPattern, type Meter } from "../../../base/patterns/linear-pattern.ts";
import {
  doubledQuotes,
  type Escaping,
  GO_ESCAPES,
  RSYSLOG_ESCAPES,
  TERMINAL_CODES,
} from "../parse/escapes.ts";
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
    this.hint = String.raw`\\|\x1b[\[(]|#0[0-3][0-7]|${doubledQuote}`;
    this.#hint = compilePattern(this.hint);
    this.#doubledQuote = compilePattern(doubledQuote);
    this.#quotes = doubledQuotes(quote.charCodeAt(0));
    this.#meter = meter;
  }

  /** The text itself, and the text after each of up to `rounds` rounds of unescaping. The plainest form comes last. */
  of(span: Span, rounds = LEVELS_MAX): readonly Span[] {
    if (!this.#hint.test(span, this.#meter)) return [span];
    const forms = unescapedForms(span, rounds);
    if (!this.#doubledQuote.test(span, this.#meter)) return forms;
    return [...forms, ...unescapedForms(span.unescaped(this.#quotes), rounds)];
  }
}

function unescapedForms(span: Span, rounds: number): Span[] {
  const forms = [span];
  let text = span;
  const add = (plain: Span): boolean => {
    if (plain === text) return false;
    text = plain;
    forms.push(plain);
    return true;
  };
  while (forms.length <= rounds && add(text.unescaped(GO_ESCAPES)));
  add(text.unescaped(RSYSLOG_ESCAPES));
  add(text.unescaped(TERMINAL_CODES));
  return forms;
}

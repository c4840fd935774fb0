// Parses the VRL programs that are only a list of simple statements.
import { Unsupported } from "../source/options.ts";
import type { Path } from "../target/record.ts";

export type Statement =
  | { readonly kind: "set"; readonly path: Path; readonly value: unknown }
  | { readonly kind: "delete"; readonly path: Path }
  | { readonly kind: "move" | "copy"; readonly from: Path; readonly to: Path }
  /** The JSON in `from` replaces `to`, which may be the whole event. */
  | { readonly kind: "parse"; readonly from: Path; readonly to: Path }
  /** The JSON in `from` is merged into the event. */
  | { readonly kind: "merge"; readonly from: Path };

const KEY = /[\w@]+|"[^"\\\n]+"/g;
const PATH = new RegExp(`^(?:\\.(?:${KEY.source}))+`);
const NUMBER = /^-?\d[\d_]*(?:\.\d+)?/;
/** Only the escapes that JSON has too. `{{` starts a template. */
const STRING = /^"(?:(?!\{\{)[^"\\\p{Cc}]|\\["\\nrt])*"/u;
const RAW_STRING = /^s'[^'\\]*'/;
const BLANKS = /^[ \t\r]*(?:#[^\n]*)?/;
const NESTING_MAX = 16;

/** Throws Unsupported for any other program. The message has no source text, which may hold a secret. */
export function parseVrl(source: string): readonly Statement[] {
  return new Parser(source).program();
}

class Parser {
  readonly #source: string;
  #rest: string;

  constructor(source: string) {
    this.#source = source;
    this.#rest = source;
  }

  program(): readonly Statement[] {
    const statements: Statement[] = [];
    for (this.#skipLines(); this.#rest !== ""; this.#skipLines()) {
      statements.push(this.#statement());
      this.#expect(/^(?:[\n;]|$)/);
    }
    return statements;
  }

  #statement(): Statement {
    if (this.#take(/^del\(/)) return { kind: "delete", path: this.#closed(this.#path()) };
    if (this.#take(/^\. *\|=/)) return { kind: "merge", from: this.#json() };
    if (this.#take(/^\. *= *merge!?\( *\. *,/)) return { kind: "merge", from: this.#closed(this.#json()) };
    if (this.#take(/^\. *=/)) return { kind: "parse", from: this.#json(), to: [] };
    const to = this.#path();
    this.#expect(/^=/);
    this.#skipLines();
    if (this.#take(/^del\(/)) return { kind: "move", from: this.#closed(this.#path()), to };
    if (PATH.test(this.#rest)) return { kind: "copy", from: this.#path(), to };
    if (/^(?:object|parse_json)!/.test(this.#rest)) return { kind: "parse", from: this.#json(), to };
    return { kind: "set", path: to, value: this.#constant(0) };
  }

  /** Returns the argument of `parse_json!`. Type assertions change nothing for a line that is a JSON object. */
  #json(): Path {
    const isAsserted = this.#take(/^object!\(/) !== undefined;
    this.#expect(/^parse_json!\(/);
    const path = this.#closed(this.#take(/^(?:to_)?string!\(/) ? this.#closed(this.#path()) : this.#path());
    return isAsserted ? this.#closed(path) : path;
  }

  #constant(depth: number): unknown {
    if (depth > NESTING_MAX) throw this.#refusal();
    if (this.#take(/^\[/)) return this.#list(/^\]/, () => this.#constant(depth + 1));
    if (this.#take(/^\{/)) {
      const members = this.#list(/^\}/, () => {
        const key = String(JSON.parse(this.#expect(STRING)));
        this.#expect(/^:/);
        return [key, this.#constant(depth + 1)] as const;
      });
      return Object.fromEntries(members);
    }
    const raw = this.#take(RAW_STRING);
    if (raw !== undefined) return raw.slice("s'".length, -1);
    const digits = this.#take(NUMBER);
    if (digits === undefined) return JSON.parse(this.#take(/^(?:true|false)/) ?? this.#expect(STRING));
    const number = Number(digits.replaceAll("_", ""));
    if (Math.abs(number) > Number.MAX_SAFE_INTEGER) throw this.#refusal();
    return number;
  }

  #list<Item>(end: RegExp, item: () => Item): Item[] {
    const items: Item[] = [];
    for (this.#skipLines(); !this.#take(end); this.#skipLines()) {
      items.push(item());
      this.#skipLines();
      if (!end.test(this.#rest)) this.#expect(/^,/);
    }
    return items;
  }

  #path(): Path {
    return [...this.#expect(PATH).matchAll(KEY)].map(([key]) => key.replaceAll('"', ""));
  }

  /** Takes the parenthesis after a call's last argument. */
  #closed(argument: Path): Path {
    this.#expect(/^\)/);
    return argument;
  }

  #skipLines(): void {
    while (this.#take(/^\n/));
  }

  #take(token: RegExp): string | undefined {
    this.#rest = this.#rest.replace(BLANKS, "");
    const text = token.exec(this.#rest)?.[0];
    this.#rest = this.#rest.slice(text?.length);
    return text;
  }

  #expect(token: RegExp): string {
    const text = this.#take(token);
    if (text === undefined) throw this.#refusal();
    return text;
  }

  #refusal(): Unsupported {
    const line = this.#source.slice(0, this.#source.length - this.#rest.length).split("\n").length;
    return new Unsupported(
      `line ${line} of its VRL is not translated: the importer converts only constants, del(), renames and parse_json!()`,
    );
  }
}

import { compilePattern, type LinearPattern, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { UTF_8 } from "../../../conf/collect/encodings.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { Redactor } from "./redact.ts";
import type { WorkBudget } from "./work-budget.ts";

type Decoder = InstanceType<typeof TextDecoder>;

/** The rules that need only a record's text: encoding, include, exclude and redact. */
export class TextRules {
  readonly #decoder: Decoder | undefined;
  readonly #include: readonly LinearPattern[];
  readonly #exclude: readonly LinearPattern[];
  readonly #redactor: Redactor | undefined;
  readonly #budget: WorkBudget;

  /** Throws PatternError. */
  constructor(entry: Entry, budget: WorkBudget) {
    this.#budget = budget;
    this.#decoder = lineDecoder(entry);
    this.#include = entry.include.map((text) => compilePattern(text));
    this.#exclude = entry.exclude.map((text) => compilePattern(text));
    this.#redactor = entry.redact.length > 0 ? new Redactor(entry.redact, budget) : undefined;
  }

  /** Whether a value can differ from the bytes that were read. */
  get changes(): boolean {
    return this.#decoder !== undefined || this.#redactor !== undefined;
  }

  /** Whether a record can be dropped. */
  get filters(): boolean {
    return this.#include.length + this.#exclude.length > 0;
  }

  /** In UTF-8. */
  decoded(raw: Uint8Array): Uint8Array {
    return this.#decoder === undefined ? raw : Buffer.from(this.#decoder.decode(raw));
  }

  isShipped(record: Uint8Array): boolean {
    if (this.#matchesAny(this.#exclude, record)) return false;
    return this.#include.length === 0 || this.#matchesAny(this.#include, record);
  }

  /** Returns `record` itself if nothing matches. */
  redacted(record: Uint8Array): Uint8Array {
    return this.#redactor?.redact(record) ?? record;
  }

  #matchesAny(patterns: readonly LinearPattern[], record: Uint8Array): boolean {
    return patterns.some((pattern) => pattern.test(rangeOf(record), this.#budget));
  }
}

/** UTF-8 needs no decoder, unless invalid bytes are to be replaced. */
function lineDecoder({ encoding, invalidUtf8 }: Entry): Decoder | undefined {
  return encoding === UTF_8 && invalidUtf8 !== "replace"
    ? undefined
    : new TextDecoder(encoding, { ignoreBOM: true });
}

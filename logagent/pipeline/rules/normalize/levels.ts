// Reads the levels of logging libraries onto OpenTelemetry's scale (Logs Data Model, Appendix B).
import type { FieldRules } from "../../../../conf/collect/field-rules.ts";
import { LEVELS } from "../../../../conf/collect/levels.ts";
import { wordsOf } from "../../encode/byte-writer.ts";
import { stripColors } from "../../framing/color-codes.ts";
import type { Fields } from "../../parse/fields.ts";
import { SEVERITY_NUMBERS } from "../schemas/attributes.ts";

export interface Level {
  /** A SeverityNumber, or 0 for a word that is not on the scale. */
  readonly number: number;
  /** The program's own word, or the scale's name for a number or a letter. It needs no escaping in JSON. */
  readonly text: string;
  /** The text, for `ByteWriter.words`. */
  readonly words: readonly number[];
  /** The line has a number between pino's levels, which may belong to another scale. */
  readonly isGuess: boolean;
}

const NUMBER_MAX = 24;
const LEVEL_BYTES_MAX = 64;
const CACHE_SLOTS = 256;
const WORD = /^[a-z][\w+-]+$/i;

const WORDS_BY_NUMBER = {
  1: "trace trc trce trac t finest silly Verbose vrb",
  5: "debug dbg dbug debu d finer",
  6: "fine verbose",
  7: "config http",
  9: "info inf i information informational",
  10: "notice success",
  13: "warn warning wrn w",
  17: "error err erro eror e fail severe exception",
  18: "crit dpanic",
  19: "alert",
  21: "fatal ftl fata f critical emerg emergency panic pani pnc",
};
/** In lower case, except that `Verbose` is Serilog's lowest level, and `verbose` is above winston's `debug`. */
const NUMBERS = new Map(
  Object.entries(WORDS_BY_NUMBER).flatMap(([number, words]) =>
    words.split(" ").map((word) => [word, Number(number)] as const),
  ),
);

/** What a number means depends on the library: 30 is `info` in pino and Bunyan, and `warning` in Python. */
const SCALES = {
  pino: (value: number) => (value >= 10 && value < 70 ? 4 * Math.floor(value / 10) - 3 : undefined),
  python: (value: number) => (value > 0 ? Math.min(LEVELS.fatal, 4 * Math.floor(value / 10) + 1) : undefined),
  syslog: (value: number) => SEVERITY_NUMBERS[value % 8],
  otel: (value: number) => (value >= 1 && value <= NUMBER_MAX ? value : undefined),
};
export type Scale = keyof typeof SCALES;

export function levelOf(number: number, text = Object.keys(LEVELS)[(number - 1) >> 2] ?? ""): Level {
  return { number, text, words: wordsOf(Buffer.from(text)), isGuess: false };
}

/** A log has few distinct levels, so they are cached by their bytes, and reading one allocates nothing. */
export class LevelReader {
  readonly #scale: Scale;
  readonly #custom: ReadonlyMap<string, keyof typeof LEVELS>;
  readonly #cache = new Array<
    { readonly written: Uint8Array; readonly level: Level | undefined } | undefined
  >(CACHE_SLOTS).fill(undefined);

  constructor(scale: Scale, { levelValues = {} }: FieldRules) {
    this.#scale = scale;
    this.#custom = new Map(Object.entries(levelValues));
  }

  read(fields: Fields, index: number): Level | undefined {
    const { bytes } = fields.sourceOf(index);
    const start = fields.starts[index]!;
    const length = fields.ends[index]! - start;
    if (length > LEVEL_BYTES_MAX) return undefined;
    let slot = 0;
    for (let i = 0; i < length; i++) slot = (slot * 31 + bytes[start + i]!) & (CACHE_SLOTS - 1);
    const cached = this.#cache[slot];
    if (cached?.written.length === length) {
      let same = 0;
      while (same < length && cached.written[same] === bytes[start + same]) same += 1;
      if (same === length) return cached.level;
    }
    const level = this.#parse(
      stripColors(Buffer.from(fields.textOf(index) ?? ""))
        .toString()
        .trim(),
    );
    this.#cache[slot] = { written: Uint8Array.from(bytes.subarray(start, start + length)), level };
    return level;
  }

  #parse(text: string): Level | undefined {
    const number = this.#numberOf(text);
    if (WORD.test(text) && text !== "null") return levelOf(number ?? 0, text);
    if (number === undefined) return undefined;
    const isGuess = this.#scale === "pino" && !this.#custom.has(text) && Number(text) % 10 > 0;
    return { ...levelOf(number), isGuess };
  }

  #numberOf(text: string): number | undefined {
    const custom = this.#custom.get(text);
    if (custom !== undefined) return LEVELS[custom];
    if (/^\d+$/.test(text)) return SCALES[this.#scale](Number(text));
    // slog writes INFO+2, and its levels are also four apart. Apache and PostgreSQL write trace3 and DEBUG2.
    const [, word = "", offset = "0"] = /^([a-z]+)(?:([+-]\d+)|\d)?$/i.exec(text) ?? [];
    const number = NUMBERS.get(word) ?? NUMBERS.get(word.toLowerCase());
    return number && Math.max(1, Math.min(NUMBER_MAX, number + Number(offset)));
  }
}

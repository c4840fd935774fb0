// The one place that finds a record's message, level, trace ID and span ID, for the schemas and for conditions.
import type { FieldRules } from "../../../../conf/collect/field-rules.ts";
import { LEVELS } from "../../../../conf/collect/levels.ts";
import { type CoreField, coreSources, TRACE_CONTEXTS } from "../../../../conf/collect/normalized-names.ts";
import type { Fields } from "../../parse/fields.ts";
import type { Shape } from "../../parse/shapes.ts";
import type { LogRecord } from "../log-record.ts";
import { SEVERITY_NUMBERS } from "../schemas/attributes.ts";
import { EXTRACTORS, Extract, idExtractor } from "./extractors.ts";
import { type Level, LevelReader, levelOf, type Scale } from "./levels.ts";

/** A line is searched for each core field under at most this many of the names that it has. */
export const CANDIDATES_MAX = 3;
/** Serilog's compact format omits this level. */
const SERILOG_DEFAULT = levelOf(LEVELS.info, "Information");
const SCALE_BY_NAME = new Map<string, Scale>([
  ["levelno", "python"],
  ["severity_number", "otel"],
  ["pri", "syslog"],
]);

/** The fields of one shape that may hold a core field. */
export interface Candidates {
  readonly names: readonly string[];
  /** Returns the index into `names` of the one that holds it in this record, or -1. */
  find(record: LogRecord, fields: Fields): number;
}

export class TextCandidates implements Candidates {
  readonly names: readonly string[];
  readonly extracts: readonly Extract[];

  constructor(rules: FieldRules, shape: Shape, core: Exclude<CoreField, "level">) {
    this.extracts = candidateFields(rules, shape, core).map((field) => {
      const isContext = TRACE_CONTEXTS.includes(field.name);
      return new Extract(
        field,
        core === "message" ? EXTRACTORS.text : idExtractor(core, { isContext }),
        core,
      );
    });
    this.names = this.extracts.map(({ field }) => field.name);
  }

  find(_: LogRecord, fields: Fields): number {
    for (let i = 0; i < this.extracts.length; i++) if (this.extracts[i]!.read(fields)) return i;
    return -1;
  }
}

export class LevelCandidates implements Candidates {
  readonly names: readonly string[];
  /** What the last successful `find` has read. */
  level: Level = SERILOG_DEFAULT;
  readonly #sources: readonly { readonly index: number; readonly reader: LevelReader }[];
  readonly #isImplied: boolean;

  /** All shapes of an entry share `readers`. */
  constructor(rules: FieldRules, shape: Shape, readers: Map<Scale, LevelReader>) {
    const has = (name: string) => shape.indexOf(name) !== undefined;
    const isSerilog = rules.levelField === undefined && has("@t") && (has("@mt") || has("@m"));
    // In Serilog's format, a name such as `Level` is one of the program's own properties.
    const fields = candidateFields(isSerilog ? { levelField: "@l" } : rules, shape, "level");
    const isGelf = has("short_message");
    this.#sources = fields.map(({ name, index }) => {
      const scale = SCALE_BY_NAME.get(name) ?? (isGelf ? "syslog" : "pino");
      return { index, reader: readers.getOrInsertComputed(scale, () => new LevelReader(scale, rules)) };
    });
    this.#isImplied = isSerilog && fields.length === 0;
    this.names = isSerilog ? ["@l"] : fields.map(({ name }) => name);
  }

  /** An unknown word counts only if neither another field nor the message's priority gives a level. */
  find({ message }: LogRecord, fields: Fields): number {
    let found = this.#isImplied ? 0 : -1;
    for (let i = 0; i < this.#sources.length; i++) {
      const { index, reader } = this.#sources[i]!;
      const level = reader.read(fields, index);
      if (level === undefined) continue;
      if (level.number === 0 && (found !== -1 || message?.attributes.priority !== undefined)) continue;
      if (level.isGuess && found !== -1 && this.level.isGuess) continue;
      this.level = level;
      found = i;
      if (level.number > 0 && !level.isGuess) break;
    }
    return found;
  }
}

/**
 * Returns a function that gives a record's SeverityNumber, or 0. The line's own level wins over a message's priority,
 * because journald gives all of a service's output the same priority.
 */
export function compileLevelNumber(rules: FieldRules): (record: LogRecord) => number {
  const readers = new Map<Scale, LevelReader>();
  const byShape = new WeakMap<Shape, LevelCandidates>();
  const candidatesOf = (shape: Shape) => new LevelCandidates(rules, shape, readers);
  return (record) => {
    const { fields, message } = record;
    if (fields !== undefined) {
      const candidates = byShape.getOrInsertComputed(fields.shape, candidatesOf);
      if (candidates.find(record, fields) !== -1) return candidates.level.number;
    }
    return SEVERITY_NUMBERS[message?.attributes.priority ?? -1] ?? 0;
  };
}

function candidateFields(rules: FieldRules, { leaves }: Shape, core: CoreField): readonly Shape[] {
  return coreSources(rules, core)
    .flatMap((name) => leaves.find((field) => field.name === name) ?? [])
    .slice(0, CANDIDATES_MAX);
}

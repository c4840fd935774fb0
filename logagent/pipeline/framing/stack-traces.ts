import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import type { Multiline } from "../../../conf/collect/inputs/file.ts";
import type { LineJoiner } from "./joiner.ts";
import { DOTNET } from "./traces/dotnet.ts";
import { GO } from "./traces/go.ts";
import { compileGrammar, type TraceGrammar } from "./traces/grammar.ts";
import { JAVA } from "./traces/java.ts";
import { NODE } from "./traces/node.ts";
import { PHP } from "./traces/php.ts";
import { PYTHON } from "./traces/python.ts";
import { RUBY } from "./traces/ruby.ts";

type Preset = NonNullable<Multiline["preset"]>;

const GRAMMARS: Readonly<Record<Preset, TraceGrammar>> = {
  java: JAVA,
  python: PYTHON,
  go: GO,
  node: NODE,
  dotnet: DOTNET,
  ruby: RUBY,
  php: PHP,
};

/** Joins the lines of a stack trace to each other, and to the log line that precedes them. */
export function stackTraceJoiner(preset: Preset, meter: Meter): LineJoiner {
  return compileGrammar(GRAMMARS[preset], meter);
}

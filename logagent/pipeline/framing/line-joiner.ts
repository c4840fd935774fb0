import { compilePattern } from "../../../base/patterns/linear-pattern.ts";
import type { Multiline } from "../../../conf/collect/inputs/file.ts";
import { CLOSED, type LineJoiner } from "./joining.ts";
import { stackTraceJoiner } from "./stack-traces.ts";

const OPEN = 0;
const MATCHES = 1;
const OTHER = 2;

/** Compiles an entry's `multiline` setting. Throws PatternError. */
export function lineJoiner({ preset, start, continuation, end }: Multiline): LineJoiner {
  if (start !== undefined) return byPattern(start, { join: (kind) => (kind === OTHER ? OPEN : undefined) });
  if (continuation !== undefined) {
    return byPattern(continuation, { join: (kind) => (kind === MATCHES ? OPEN : undefined) });
  }
  if (end !== undefined) {
    const stateAfter = (kind: number) => (kind === MATCHES ? CLOSED : OPEN);
    return byPattern(end, { begin: stateAfter, join: stateAfter });
  }
  return stackTraceJoiner(preset ?? "java");
}

interface PatternRules {
  readonly begin?: (kind: number) => number;
  readonly join: (kind: number) => number | undefined;
}

function byPattern(text: string, { begin = () => OPEN, join }: PatternRules): LineJoiner {
  const pattern = compilePattern(text);
  return {
    kind: (line) => (pattern.test(line) ? MATCHES : OTHER),
    begin,
    join: (_state, kind) => join(kind),
    isTentative: () => false,
  };
}

import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

/** php-fpm puts this before each line of a worker, and drops empty lines. */
const FPM_PREFIX = '\\[[^\\]]+\\] WARNING: \\[pool [^\\]]*\\] child \\d+ said into stderr: "';
const MAYBE_FPM_PREFIX = `(${FPM_PREFIX})?`;
/** Xdebug formats its trace like PHP messages, with a timestamp on each line if the log has them. */
const XDEBUG = "(\\[[^\\]]+\\] )?PHP";
const FRAMES = { "stack frame": "trace" };
const TEXT = "text said blank indented";

export const PHP: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    frame: `${MAYBE_FPM_PREFIX}#\\d+ +(\\{main\\}|\\[|\\S.*(\\(\\d+\\): | called at \\[))|${XDEBUG} +\\d+\\. `,
    stack: `${MAYBE_FPM_PREFIX}(Stack trace:|\\[stacktrace\\])|${XDEBUG} Stack trace:`,
    // Written by Monolog, and so by Laravel.
    previous: "\\[previous exception\\]",
    next: `${MAYBE_FPM_PREFIX}Next [\\w\\\\]+: `,
    last: `${MAYBE_FPM_PREFIX}  thrown in .* on line \\d+|"\\}`,
    saidThrown: `${FPM_PREFIX}(NOTICE: )?PHP message: .*\\b\\w*(Exception|Error|error)\\b`,
    saidMessage: `${FPM_PREFIX}(NOTICE: )?PHP message: `,
    said: FPM_PREFIX,
    place: ".* on line \\d+$",
    thrown: `(${LOGGED.logged}|PHP ).*(\\w(Exception|Error)|Uncaught )`,
    ...LOGGED,
    indented: "\\s",
  },
  states: {
    start: { "saidThrown thrown severe": "thrown" },
    line: FRAMES,
    thrown: { ...FRAMES, [TEXT]: "message?", place: "closed" },
    "message?": { ...FRAMES, [TEXT]: "message?", place: "closed" },
    trace: { ...FRAMES, "next previous": "thrown", last: "closed", blank: "gap?" },
    "gap?": { "next previous": "thrown" },
  },
};

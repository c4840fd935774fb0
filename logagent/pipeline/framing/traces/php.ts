import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

/** php-fpm puts this before each line of a worker, and drops empty lines. */
const SAID = '\\[[^\\]]+\\] WARNING: \\[pool [^\\]]*\\] child \\d+ said into stderr: "';
const MAYBE_SAID = `(${SAID})?`;
/** Xdebug formats its trace like PHP messages, with a timestamp on each line if the log has them. */
const XDEBUG = "(\\[[^\\]]+\\] )?PHP";
const FRAMES = { "stack frame": "trace" };
const TEXT = "text said blank indented";

export const PHP: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    frame: `${MAYBE_SAID}#\\d+ +(\\{main\\}|\\[|\\S.*(\\(\\d+\\): | called at \\[))|${XDEBUG} +\\d+\\. `,
    stack: `${MAYBE_SAID}(Stack trace:|\\[stacktrace\\])|${XDEBUG} Stack trace:`,
    // Written by Monolog, and so by Laravel.
    previous: "\\[previous exception\\]",
    next: `${MAYBE_SAID}Next [\\w\\\\]+: `,
    last: `${MAYBE_SAID}  thrown in .* on line \\d+|"\\}`,
    saidThrown: `${SAID}(NOTICE: )?PHP message: .*\\b\\w*(Exception|Error|error)\\b`,
    saidMessage: `${SAID}(NOTICE: )?PHP message: `,
    said: SAID,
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

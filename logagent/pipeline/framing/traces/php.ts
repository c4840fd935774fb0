import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

/** php-fpm writes each line of a worker behind this, and leaves out empty ones. */
const SAID = '\\[[^\\]]+\\] WARNING: \\[pool [^\\]]*\\] child \\d+ said into stderr: "';
const MAYBE_SAID = `(${SAID})?`;
/** Xdebug writes its trace as PHP does a message, each line with a time where the log has one. */
const XDEBUG = "(\\[[^\\]]+\\] )?PHP";
const FRAMES = { "stack frame": "trace" };
const TEXT = "text said blank indented";

export const PHP: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    frame: `${MAYBE_SAID}#\\d+ +(\\{main\\}|\\[|\\S.*(\\(\\d+\\): | called at \\[))|${XDEBUG} +\\d+\\. `,
    stack: `${MAYBE_SAID}(Stack trace:|\\[stacktrace\\])|${XDEBUG} Stack trace:`,
    // As Monolog writes it, and Laravel with it.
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
    start: { "saidThrown thrown trouble": "thrown" },
    line: FRAMES,
    thrown: { ...FRAMES, [TEXT]: "message?", place: "closed" },
    "message?": { ...FRAMES, [TEXT]: "message?", place: "closed" },
    trace: { ...FRAMES, "next previous": "thrown", last: "closed", blank: "gap?" },
    "gap?": { "next previous": "thrown" },
  },
};

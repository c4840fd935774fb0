import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

const TAGS = "\\s*(\\[[\\w.:-]+\\] )*";
const TEXT = "text indented blank";

export const RUBY: TraceGrammar = {
  kinds: {
    blank: `${TAGS}\\s*$`,
    from: "\\t\\s*(\\d+: )?from |\\t\\s*\\.\\.\\. \\d+ levels\\.\\.\\.",
    // "app.rb:2:in `take': no connection (RuntimeError)"
    thrown: "\\S.*:\\d+:(in [`'].*':)? .*",
    // Rails omits the method for a template. Other lines can end like a frame too: "listening on 0.0.0.0:3000".
    frame: `${TAGS}\\S.*(:\\d+:in [\`'].*'|\\.(rb|erb|haml|slim|rake|ru):\\d+)$`,
    caret: "\\s+\\^[\\^~ ]*$",
    traceback: "Traceback \\(most recent call last\\):",
    thread: "#<Thread:.* terminated with exception",
    ...LOGGED,
    indented: "\\s",
  },
  states: {
    start: { thrown: "thrown", traceback: "above", thread: "thread", severe: "severe" },
    line: { frame: "listed", from: "trace" },
    severe: { frame: "listed", [TEXT]: "preamble?" },
    "preamble?": { frame: "listed", [TEXT]: "preamble?", caret: "preamble?" },
    // Logger's format for an exception.
    listed: { frame: "listed" },
    thread: { thrown: "thrown", traceback: "above" },
    above: { from: "above", thrown: "thrown" },
    thrown: { from: "trace", [TEXT]: "message?" },
    "message?": { from: "trace", caret: "thrown", [TEXT]: "message?" },
    // The exception's cause follows without a separator.
    trace: { from: "trace", thrown: "thrown" },
  },
};

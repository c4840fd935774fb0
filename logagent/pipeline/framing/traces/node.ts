import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

const TEXT = "text indented blank innerOpen open close";
const HELD = "indented caret innerOpen open named thrown source frame elided framesOpen";
const FRAMES = { "frame elided": "trace", framesOpen: "properties" };

export const NODE: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    framesOpen: "\\s+at \\S.*[{\\[]$",
    frame: "\\s+at (\\S.*(:\\d+|\\))|native|<anonymous>)\\S{0,3}$",
    elided: "\\s+\\.\\.\\. \\d+ lines matching ",
    caret: "\\s*\\^+\\s*$",
    hint: "\\(Use `node --trace-",
    version: "Node\\.js v\\d",
    loggedSource: `(${LOGGED.logged}).*\\S:\\d+$`,
    loggedOpen: `(${LOGGED.logged}).*[{\\[(]$`,
    loggedThrown: `(${LOGGED.severe}).*\\b[A-Z]\\w*(Error|Exception)( \\[\\w+\\])?:( |$)`,
    ...LOGGED,
    // An uncaught error starts with its source location: "/srv/app.js:7"
    source: "\\S.*:\\d+$",
    innerOpen: "\\s.*[{\\[(]$",
    open: ".*[{\\[(]$",
    close: "[}\\]]",
    named: "\\s*[A-Z][\\w$]*( \\[\\w+\\])?(:|$)",
    thrown: "(.*[ \\[(])?[A-Z][\\w$]*( \\[\\w+\\])?(:|$)",
    indented: "\\s",
  },
  states: {
    start: {
      "source loggedSource": "source?",
      "named thrown loggedThrown": "thrown",
      severe: "severe",
      "open loggedOpen": "object?",
    },
    line: { ...FRAMES, hint: "closed" },
    // Loggers write the message and then the stack, which starts with the error's name and repeats the message.
    severe: { ...FRAMES, hint: "closed", "text indented blank named": "preamble?", innerOpen: "object?" },
    "preamble?": { ...FRAMES, "text indented blank named": "preamble?", innerOpen: "object?" },
    thrown: { ...FRAMES, hint: "closed", [TEXT]: "message?" },
    "message?": { ...FRAMES, [TEXT]: "message?" },
    trace: { ...FRAMES, blank: "dying?" },
    // The properties of an error or object are indented, up to the closing bracket.
    "object?": {
      "indented blank caret innerOpen open named thrown source": "object?",
      "frame elided framesOpen": "properties",
      close: "trace",
    },
    properties: { [HELD]: "properties", blank: "properties?", close: "trace" },
    "properties?": { [HELD]: "properties", blank: "properties?" },
    // A message can also end like a source location: "connect ECONNREFUSED 10.0.0.1:5432".
    "source?": {
      ...FRAMES,
      [TEXT]: "code?",
      "named thrown source logged severe loggedThrown": "quoted?",
    },
    "quoted?": { caret: "caret" },
    "code?": { ...FRAMES, caret: "caret", [TEXT]: "message?" },
    caret: {
      blank: "caret",
      "named thrown severe loggedThrown": "thrown",
      "text innerOpen open source": "uncaught",
    },
    uncaught: { ...FRAMES, hint: "uncaught", blank: "uncaught?" },
    "uncaught?": { version: "closed", "named thrown": "message?" },
    "dying?": { version: "closed" },
  },
};

import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

const LINE = { goroutine: "functions" };
/** The kinds of lines in an error message. Others may look like function names. */
const TEXT = "text indented racing blank";

export const GO: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    goroutine: "(goroutine \\d+ .*\\[.*\\]|runtime stack):$",
    panic: "(panic|fatal error|runtime): |SIG[A-Z]+: |PC=0x",
    signal: "\\[signal |\\tpanic: ",
    file: "\\t\\S.*:\\d+|\\tgoroutine running on other thread",
    elided: "\\.\\.\\.\\s?(\\d+ )?(additional )?frames elided",
    register: "[a-z]\\w+ +0x[0-9a-f]+$",
    rule: "={18}$",
    race: "WARNING: DATA RACE",
    racing: "  |(Read|Write|Previous|Atomic|Goroutine|Mutex|Heap|Location)\\b.*( by |created at:|is )",
    ...LOGGED,
    // Libraries omit the arguments: "main.(*Server).handle".
    function: "created by \\S|[^\\s(]\\S*\\(.*\\)$|[^\\s(]\\S*\\.\\S+$",
    // gin's frame format: "/srv/app/main.go:12 (0x7a1b2c)", with the function on the next line.
    place: "\\S.*:\\d+ \\(0x[0-9a-f]+\\)$",
    indented: "\\s",
  },
  states: {
    start: {
      panic: "panic",
      goroutine: "functions",
      rule: "race rule?",
      // An error message need not contain an error keyword: "open /etc/shop: no such file or directory".
      "severe logged": "logged",
      // The rest of a trace that was split at the line limit.
      file: "functions",
      function: "function?",
    },
    line: { ...LINE, function: "function?" },
    logged: { ...LINE, "text indented racing": "preamble?", function: "named?" },
    "preamble?": { ...LINE, [TEXT]: "preamble?", function: "named?", place: "places" },
    "named?": { ...LINE, [TEXT]: "preamble?", function: "named?", file: "functions" },
    places: { "place indented file": "places", blank: "closed" },
    panic: { "panic signal indented file": "panic", "text function racing blank": "panic text?", ...LINE },
    "panic text?": {
      "text function indented file racing blank": "panic text?",
      "signal panic": "panic",
      ...LINE,
    },
    // A wrapping error prints its own message and stack after those of its cause.
    functions: {
      function: "function?",
      elided: "functions",
      blank: "gap?",
      file: "functions",
      "text racing": "wrapped?",
    },
    "wrapped?": { "text racing": "wrapped?", function: "function?" },
    "function?": { file: "functions", ...LINE },
    "gap?": { blank: "gap?", ...LINE, register: "registers" },
    registers: { register: "registers" },
    "race rule?": { race: "race" },
    race: { "racing indented": "race", blank: "race gap?", rule: "closed" },
    "race gap?": { racing: "race" },
  },
};

import type { TraceGrammar } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

const CLASS = "([\\w`+]+\\.)+[\\w`+]*";
const TEXT = "text padded indented blank server data";
const FRAMES = { "frame mark": "trace", frameEnd: "inner end", inner: "thrown" };

export const DOTNET: TraceGrammar = {
  kinds: {
    // The last frame of an AggregateException's inner exception.
    frameEnd: ".*<---$",
    frame: "\\s+(at|bei|à|en|в|在) \\S.*\\(.*\\)",
    mark: "\\s*--- End of .* ---$",
    inner: "\\s*---> ",
    padded: " {6}",
    blank: "\\s*$",
    uncaught: "Unhandled [Ee]xception[.:]",
    // The console logger: "fail: Shop.Server[0]", optionally after a time. The message follows, indented by six spaces.
    head: "(\\S*\\d\\S* )*(trce|dbug|info|warn|fail|crit): \\S+\\[\\d+\\]$",
    // Details that database clients print after the last frame.
    server: "(ClientConnectionId( before routing)?|Error Number|Routing Destination):",
    data: "  Exception data:$",
    loggedThrown: `(${LOGGED.severe}|${LOGGED.logged}).*[ |]${CLASS}Exception: `,
    ...LOGGED,
    thrown: `${CLASS}Exception(:|$| \\()`,
    indented: "\\s",
  },
  states: {
    start: { "thrown loggedThrown uncaught": "thrown", severe: "severe", head: "head", blank: "blank" },
    line: { ...FRAMES, thrown: "thrown" },
    severe: { ...FRAMES, thrown: "thrown", "text indented padded": "preamble?" },
    "preamble?": { [TEXT]: "preamble?", thrown: "message?" },
    thrown: { ...FRAMES, [TEXT]: "message?", thrown: "thrown" },
    "message?": { ...FRAMES, [TEXT]: "message?" },
    trace: { ...FRAMES, blank: "gap?", server: "trace", data: "data" },
    data: { "indented padded": "data", ...FRAMES },
    "gap?": FRAMES,
    "inner end": { blank: "between" },
    between: { inner: "thrown" },
    blank: { uncaught: "thrown" },
    head: { "padded frame frameEnd mark inner": "head" },
  },
};

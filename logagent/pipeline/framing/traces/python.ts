import type { TraceGrammar, TraceStates } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

/**
 * A traceback ends with the exception, whose message and notes can have any number of lines. If log entries are
 * recognizable (the "log " states), those lines extend to the next entry.
 */
function statesAfterFirstLine(log: "" | "log ", notesEnd: Readonly<Record<string, string>>): TraceStates {
  const [frames, raised, group, chain] = [`${log}frames`, `${log}raised`, `${log}group`, `${log}chain`];
  const [spaced, notes, gap, groupGap, preamble, groupText] = [
    `${log}spaced?`,
    `${log}notes?`,
    `${log}gap?`,
    `${log}group gap?`,
    `${log}preamble?`,
    `${log}group text?`,
  ];
  const begun = { traceback: frames, group, stack: "stack" };
  const line = { ...begun, file: frames };
  const text = "text error indented file branch warning";
  return {
    [`${log}line`]: line,
    [`${log}severe`]: { ...line, "text indented warning": preamble, error: raised },
    [preamble]: { ...begun, "text error indented blank warning": preamble },
    [frames]: {
      "file indented branch": frames,
      "text error severe warning loggedWarning": raised,
      blank: spaced,
    },
    // Loguru puts a blank line between frames and before the exception.
    [spaced]: { file: frames, "text error": raised },
    [raised]: { [text]: notes, blank: gap, stack: "stack", about: "about" },
    [notes]: { [`${text} blank`]: notes, chain, stack: "stack", ...notesEnd },
    [gap]: { [text]: notes, blank: gap, chain, stack: "stack" },
    [group]: { branch: group, "text error indented warning": groupText, blank: groupGap, stack: "stack" },
    [groupText]: { branch: group, "text error indented blank warning": groupText },
    [groupGap]: { branch: group, "text error indented blank warning": groupText, chain },
    [chain]: { blank: chain, traceback: frames, group },
  };
}

/** A warning's location and category: `/srv/app.py:12: DeprecationWarning: `. */
const WARNING = ":\\d+: \\w*Warning: ";

export const PYTHON: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    traceback: "\\s*Traceback \\(most recent call last\\):",
    loggedGroup: "\\S.*\\+ Exception Group Traceback \\(most recent call last\\):$",
    // logging.error(traceback.format_exc())
    loggedTraceback: "\\S.*Traceback \\(most recent call last\\):$",
    // logging.captureWarnings(True). Without it, Python prints the same with no timestamp and no trailing blank line.
    loggedWarning: `(${LOGGED.severe}|${LOGGED.logged}).*${WARNING}`,
    warning: `\\S.*${WARNING}`,
    group: "\\s*\\+ Exception Group Traceback \\(most recent call last\\):",
    branch: "\\s+(\\||\\+[-+])",
    stack:
      "Stack \\(most recent call last\\):|(Current thread|Thread) 0x[0-9a-f]+.*\\(most recent call first\\):",
    // Since Python 3.14, after the stacks of a fatal error.
    native: "Current thread's C stack trace \\(most recent call first\\):",
    nativeFrame: "  (Binary file |<(truncated rest of calls|cannot get C stack))",
    fatal: "Fatal Python error: ",
    file: '[\\s>]\\s*File ".*", line \\d+',
    chain: "During handling of the above exception|The above exception was the direct cause",
    // asyncio's messages when no logger is configured.
    asyncio:
      "Task exception was never retrieved$|Task was destroyed but it is pending!$|Exception in callback ",
    // Printed after an error in logging itself.
    about: "Call stack:$|Message: |Arguments: ",
    ...LOGGED,
    error: "([A-Za-z_]\\w*\\.)*\\w*(Error|Exception|ExceptionGroup)(: |$)",
    indented: "\\s",
  },
  states: {
    start: {
      "traceback file": "frames",
      loggedTraceback: "log frames",
      loggedGroup: "log group",
      group: "group",
      stack: "stack",
      fatal: "fatal",
      asyncio: "severe",
      loggedWarning: "log warning",
      warning: "warning",
      severe: "log severe",
      logged: "log line",
    },
    ...statesAfterFirstLine("", {}),
    ...statesAfterFirstLine("log ", {
      "severe logged object loggedWarning loggedTraceback loggedGroup end": "complete",
    }),
    warning: { indented: "closed" },
    // The message can have several lines. The source line follows if it is available, and then always a blank line.
    "log warning": { indented: "log warned", "text error": "log warning text?", blank: "closed" },
    "log warned": { "text error indented": "log warning text?", blank: "closed" },
    "log warning text?": { "text error indented": "log warning text?", blank: "closed" },
    // Frames with at most one source line each, and no exception.
    stack: { file: "stack file" },
    "stack file": { file: "stack file", indented: "stack", blank: "threads?" },
    fatal: { text: "fatal", blank: "threads?", stack: "stack" },
    "threads?": { stack: "stack", native: "native" },
    native: { nativeFrame: "native" },
    about: { "file indented about": "about" },
  },
};

import type { TraceGrammar, TraceStates } from "./grammar.ts";
import { LOGGED } from "./logged-lines.ts";

const PACKAGE = "([\\w$]+\\.)+";

/**
 * The states after a record's first line. Many loggers (java.util.logging, Spring Boot, JBoss) write a blank line after
 * a trace, so their records use a second set of states, prefixed with "log ", that consumes it.
 */
function statesAfterFirstLine(log: "" | "log ", afterTrace: Readonly<Record<string, string>>): TraceStates {
  const trace = `${log}trace`;
  const thrown = `${log}thrown`;
  const [named, preamble, message] = [`${log}named?`, `${log}preamble?`, `${log}message?`];
  const text = "text indented blank named";
  const line = { thrown, "frame more lock circle cause": trace, "named blank": named };
  return {
    [`${log}line`]: line,
    // An exception may follow a message of several lines.
    [`${log}severe`]: { ...line, "text indented": preamble },
    [preamble]: { "text indented blank": preamble, "thrown named": named },
    [named]: { [`${text} thrown`]: named, "frame more": trace },
    // The exception's own message may have several lines too.
    [thrown]: { [text]: message, "frame more": trace, cause: thrown },
    [message]: { [text]: message, "frame more": trace, cause: thrown },
    [trace]: { "frame more lock circle": trace, cause: thrown, ...afterTrace },
  };
}

export const JAVA: TraceGrammar = {
  kinds: {
    blank: "\\s*$",
    frame: "\\s+at (<\\w+> .*|[^ ()]+[./][^()]*)\\(.*\\)",
    more: "\\s+\\.\\.\\.( \\d+ \\S.*)?$",
    circle: "\\s*(Caused by: )?\\[CIRCULAR REFERENCE",
    cause: "\\s*(Caused by|Suppressed|Wrapped by): ",
    lock: "\\s+- +(locked|waiting|parking|eliminated)\\b",
    // java.util.logging: "Jan 02, 2030 3:04:05 AM shop.Server run"
    julHead: "\\S+ \\d\\d?, \\d{4} \\d\\d?:\\d\\d:\\d\\d[ \\x{202f}]\\S+ \\S+( \\S+)?$",
    dumpTime: "\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d$",
    dump: "Full thread dump ",
    thread: '"[^"]*".* (prio|os_prio|tid|Id)=',
    threadState: "\\s+(java\\.lang\\.Thread\\.State|Compiling): ",
    dumpPart:
      "Threads class SMR info:|_java_thread_list=|0x[0-9a-f]+[,}]|\\}$|JNI global ref|Found (one|\\d+) |Java stack information|=+$",
    heap: "Heap$",
    uncaught: 'Exception in thread "',
    ...LOGGED,
    thrown: `${PACKAGE}[\\w$]*(Exception|Error|Throwable)(:|$)`,
    named: `\\s*(${PACKAGE}[\\w$]+|[A-Z][\\w$]*)(: |:?$)`,
    indented: "\\s",
  },
  states: {
    start: {
      severe: "log severe",
      logged: "log line",
      "thrown named uncaught": "thrown",
      julHead: "jul head",
      dumpTime: "dump time?",
      "dump thread": "dump",
    },
    ...statesAfterFirstLine("", {}),
    "jul head": { "severe logged thrown named text": "log severe" },
    ...statesAfterFirstLine("log ", { blank: "closed" }),
    "dump time?": { dump: "dump" },
    dump: {
      "thread threadState dumpPart frame more lock indented": "dump",
      blank: "dump gap?",
      heap: "heap",
    },
    "dump gap?": { "thread dumpPart": "dump", blank: "dump gap?", heap: "heap" },
    heap: { indented: "heap", blank: "closed" },
  },
};

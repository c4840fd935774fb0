import { writeSync } from "node:fs";
import { type Logger, pino } from "pino";
import { LogOutput } from "./log-output.ts";
import { readableLine } from "./pretty-print.ts";

export type { Logger } from "pino";

export const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * The one pino root of a process, made in its `main`; everything else gets a child with fixed fields. It writes to stderr, so
 * that what a command prints for a program stays alone on stdout: JSON lines, and at a terminal lines for people. Each line is
 * written before the call returns, so that the last one before a crash is there. WARN: recovered, nothing lost. ERROR: data at
 * risk, or a person is needed.
 */
export function createLogger(options: { readonly name: string; readonly level: LogLevel }): Logger {
  // Node makes a pipe non-blocking when `process.stderr` is first used. So a reader that hangs does not stop the process.
  const { fd, isTTY } = process.stderr;
  const stderr = new LogOutput({
    write: (bytes) => writeSync(fd, bytes),
    onDropped: (lines) =>
      log.warn({ lines }, "lines of this log were dropped, because stderr did not take them"),
  });
  process.once("exit", () => stderr.flush());
  const log: Logger = pino(
    { level: options.level, timestamp: pino.stdTimeFunctions.isoTime, base: null },
    isTTY ? terminalLines(stderr) : stderr,
  ).child({ daemon: options.name });
  return log;
}

/** Colours as Node decides on them: NO_COLOR, FORCE_COLOR and TERM count. */
function terminalLines(stderr: pino.DestinationStream): pino.DestinationStream {
  const hasColors = process.stderr.hasColors();
  return { write: (line) => stderr.write(readableLine(line, { hasColors })) };
}

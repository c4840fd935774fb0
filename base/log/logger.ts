import { writeSync } from "node:fs";
import { type Logger, pino } from "pino";
import { LogOutput } from "./log-output.ts";
import { prettyLine } from "./pretty-print.ts";

export type { Logger } from "pino";

export const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** Moves a terminal's cursor to the start of its line, and erases the line. */
export const CLEAR_LINE = "\r\x1b[K";

interface LoggerOptions {
  readonly name: string;
  readonly level: LogLevel;
  /** The terminal shows a progress line, which each log line overwrites. */
  readonly hasProgressLine?: boolean;
}

/**
 * Creates the root logger, once per process. It writes to stderr, leaving stdout for command output: JSON lines, or
 * pretty-printed lines on a terminal. Writes are synchronous, so the last line before a crash is not lost.
 *
 * WARN means recovered with nothing lost. ERROR means that data is at risk or an operator is needed.
 */
export function createLogger(options: LoggerOptions): Logger {
  // Accessing `process.stderr` makes a pipe non-blocking, so a stalled reader cannot block the process.
  const { fd, isTTY } = process.stderr;
  const stderr = new LogOutput({
    write: (bytes) => writeSync(fd, bytes),
    onDropped: (lines) => log.warn({ lines }, "dropped log lines because stderr was blocked"),
  });
  process.once("exit", () => stderr.flush());
  const log: Logger = pino(
    { level: options.level, timestamp: pino.stdTimeFunctions.isoTime, base: null },
    isTTY ? terminalLines(stderr, options.hasProgressLine ? CLEAR_LINE : "") : stderr,
  ).child({ daemon: options.name });
  return log;
}

/** Colours follow Node's rules for NO_COLOR, FORCE_COLOR and TERM. */
function terminalLines(stderr: pino.DestinationStream, prefix: string): pino.DestinationStream {
  const hasColors = process.stderr.hasColors();
  return { write: (line) => stderr.write(prefix + prettyLine(line, { hasColors })) };
}

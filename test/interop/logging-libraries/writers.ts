import { type Format, lineOf } from "./lines.ts";
import type { Runtime } from "./runtimes.ts";

/** A common setup for logging with rotation. */
export interface Writer {
  readonly name: string;
  /** The subfolder with its program and pinned dependencies. */
  readonly folder: string;
  readonly runtime: Runtime;
  /** Selects a rotation scheme, if the program has several. */
  readonly mode?: string;
  /** The two entry paths to test, relative to the logs folder: the live file, and a typical glob. */
  readonly live: string;
  readonly pattern: string;
  /** Defaults to PLAIN. */
  readonly format?: Format;
  /** Extra fields for the entries. */
  readonly fields?: Readonly<Record<string, unknown>>;
}

const pinoRow = (number: number) => JSON.stringify({ level: 30, msg: lineOf(number) });
const pino: Format = { row: (number) => `${pinoRow(number)}\n`, text: pinoRow };

/** Must match containers/write.py. */
const rowTime = (number: number) => `2026-01-01T00:00:00.${String(number * 10 + 1).padStart(9, "0")}Z`;
const docker: Format = {
  row: (number) =>
    `${JSON.stringify({ log: `${lineOf(number)}\n`, stream: "stdout", time: rowTime(number) })}\n`,
  text: lineOf,
};
const cri: Format = { row: (number) => `${rowTime(number)} stdout F ${lineOf(number)}\n`, text: lineOf };

const PYTHON = { folder: "python", runtime: "python" } as const;
const LOGURU = { folder: "loguru", runtime: "pypi" } as const;
const JAVA_LOGGING = { folder: "java-logging", runtime: "java" } as const;
const LOGBACK = { folder: "logback", runtime: "java" } as const;
const LOG4J2 = { folder: "log4j2", runtime: "java" } as const;
const PINO = { folder: "pino-roll", runtime: "npm", format: pino } as const;
const FILE_STREAM = { folder: "rotating-file-stream", runtime: "npm" } as const;
const WINSTON = { folder: "winston", runtime: "npm" } as const;
const LOG4JS = { folder: "log4js", runtime: "npm" } as const;
const FLEXI = { folder: "flexi-logger", runtime: "cargo" } as const;
const LOG4RS = { folder: "log4rs", runtime: "cargo" } as const;
const LUMBERJACK = { folder: "lumberjack", runtime: "go" } as const;
const ROTATELOGS = { folder: "file-rotatelogs", runtime: "go" } as const;
const LOGROTATE = { folder: "logrotate", runtime: "logrotate" } as const;
const APACHE = { folder: "apache", runtime: "debian" } as const;
const CONTAINERS = { folder: "containers", runtime: "python" } as const;

export const WRITERS: readonly Writer[] = [
  { ...PYTHON, name: "python-size", mode: "size", live: "app.log", pattern: "app.log*" },
  { ...PYTHON, name: "python-time", mode: "time", live: "app.log", pattern: "app.log*" },
  { ...LOGURU, name: "loguru", live: "app.log", pattern: "*.log" },
  { ...LOGURU, name: "loguru-gz", mode: "gz", live: "app.log", pattern: "app*" },
  { ...JAVA_LOGGING, name: "java-logging", mode: "app.%g.log", live: "app.0.log", pattern: "*.log" },
  { ...JAVA_LOGGING, name: "java-logging-count", mode: "app.log", live: "app.log.0", pattern: "app.log*" },
  { ...LOGBACK, name: "logback-window", mode: "window", live: "app.log", pattern: "*.log" },
  { ...LOGBACK, name: "logback-time-gz", mode: "time", live: "app.log", pattern: "app*" },
  { ...LOG4J2, name: "log4j2", mode: "rolling", live: "app.log", pattern: "*.log" },
  { ...LOG4J2, name: "log4j2-folders", mode: "folders", live: "app.log", pattern: "**/*.log*" },
  { ...LOG4J2, name: "log4j2-mapped", mode: "mapped", live: "app.log", pattern: "*.log" },
  { ...PINO, name: "pino-roll", live: "app.*.log", pattern: "*.log" },
  { ...PINO, name: "pino-roll-link", mode: "link", live: "current.log", pattern: "*.log" },
  { ...FILE_STREAM, name: "rotating-file-stream", live: "app.log", pattern: "*.log" },
  { ...FILE_STREAM, name: "rotating-file-stream-gz", mode: "gzip", live: "app.log", pattern: "*.log" },
  { ...WINSTON, name: "winston-size", mode: "size", live: "app-*.log*", pattern: "*" },
  { ...WINSTON, name: "winston-time", mode: "time", live: "app.log", pattern: "app-*.log" },
  { ...LOG4JS, name: "log4js-size", mode: "size", live: "app.log", pattern: "app.log*" },
  { ...LOG4JS, name: "log4js-time", mode: "time", live: "app.log", pattern: "app.log*" },
  { ...FLEXI, name: "flexi-logger", mode: "current", live: "app_rCURRENT.log", pattern: "*.log" },
  { ...FLEXI, name: "flexi-logger-direct", mode: "direct", live: "app_r*.log", pattern: "*.log" },
  { ...LOG4RS, name: "log4rs", mode: "app.{}.log", live: "app.log", pattern: "*.log" },
  { ...LOG4RS, name: "log4rs-gz", mode: "app.log.{}.gz", live: "app.log", pattern: "app.log*" },
  { ...LUMBERJACK, name: "lumberjack", live: "app.log", pattern: "*.log" },
  { ...LUMBERJACK, name: "lumberjack-gz", mode: "gz", live: "app.log", pattern: "app*" },
  { ...ROTATELOGS, name: "file-rotatelogs", live: "app.log", pattern: "app.*.log" },
  { ...LOGROTATE, name: "logrotate", mode: "create", live: "app.log", pattern: "app.log*" },
  { ...LOGROTATE, name: "logrotate-copy", mode: "copytruncate", live: "app.log", pattern: "*.log" },
  { ...LOGROTATE, name: "logrotate-gz", mode: "create,compress", live: "app.log", pattern: "app.log*" },
  {
    ...LOGROTATE,
    name: "logrotate-delay-gz",
    mode: "create,compress,delaycompress",
    live: "app.log",
    pattern: "app.log*",
  },
  { ...LOGROTATE, name: "logrotate-shred", mode: "create,compress,shred", live: "app.log", pattern: "*.log" },
  {
    ...LOGROTATE,
    name: "logrotate-date",
    mode: "create,dateext,dateformat -%Y%m%d-%s",
    live: "app.log",
    pattern: "app.log*",
  },
  { name: "svlogd", folder: "runit", runtime: "debian", live: "app/current", pattern: "*/current" },
  { name: "multilog", folder: "daemontools", runtime: "debian", live: "app/current", pattern: "*/current" },
  { ...APACHE, name: "apache-time", mode: "time", live: "app.log", pattern: "app-*.log" },
  { ...APACHE, name: "apache-circle", mode: "circle", live: "app.log*", pattern: "*" },
  { name: "nginx", folder: "nginx", runtime: "debian", live: "access.log", pattern: "*.log" },
  {
    ...CONTAINERS,
    name: "docker",
    mode: "docker",
    live: "0123abcd-json.log",
    pattern: "*-json.log*",
    format: docker,
    fields: { container: "docker" },
  },
  {
    ...CONTAINERS,
    name: "kubelet",
    mode: "kubelet",
    live: "0.log",
    pattern: "*.log",
    format: cri,
    fields: { container: "cri" },
  },
];

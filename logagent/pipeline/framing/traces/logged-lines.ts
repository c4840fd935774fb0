const MONTH = "(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)";
/** NestJS starts a line with its name and the pid. */
const TIME = `(\\[\\w+\\] \\d+ +- )?[\\[(<"']?(${[
  "\\d{4}[-/.]\\d\\d?[-/.]\\d\\d?(T\\d|\\b)",
  "\\d\\d?[-/.]\\d\\d?[-/.]\\d{4}\\b",
  "\\d\\d?:\\d\\d(:\\d\\d|[AP]M\\b)",
  `\\d\\d?[ /-]${MONTH}[ /-]\\d{4}`,
  `((Mon|Tue|Wed|Thu|Fri|Sat|Sun),? )?${MONTH} [ \\d]?\\d,? `,
  "\\d{10}(\\d{3})?\\b",
].join("|")})`;
/** The start of an access log line: `10.0.0.1 - ann [20/Dec/2026:10:00:01 +0000] "GET / …`. */
const REQUEST = `\\S+ \\S+ \\S+ \\[\\d\\d/${MONTH}/\\d{4}[: ]`;
const LOW_LEVEL =
  "[\\[(<]?(TRACE|DEBUG|INFO|NOTICE|CONFIG|FINE|FINER|FINEST)\\b|(trce|dbug|info): |[DI], \\[|[DI]\\d{4} \\d\\d:";
const HIGH_LEVEL =
  "[\\[(<]?(WARN|WARNING|ERROR|SEVERE|CRITICAL|FATAL|ALERT|EMERGENCY|PANIC)\\b|(warn|fail|crit): |[WEFA], \\[|[WEF]\\d{4} \\d\\d:";
const ERROR_WORD = "(?i:\\b(warn(ing)?|err(or)?|severe|crit(ical)?|fatal|panic|exception|fail(ed|ure)?)\\b)";

/**
 * Lines that start like log entries: with a time, a level or a JSON object. Each starts a new record. `severe` lines
 * have a warning or error keyword, and the text after them may continue their message if a trace follows.
 */
export const LOGGED = {
  severe: `(${HIGH_LEVEL})|(${TIME}|${LOW_LEVEL}).*${ERROR_WORD}`,
  logged: `${TIME}|${REQUEST}|${LOW_LEVEL}|(time|ts|level|lvl|msg)=`,
  object: '\\{"',
};

/** A pair of quotes around a text that has no such quote in it. */
const QUOTED = /^(["'])((?:(?!\1).)*)\1$/s;

/**
 * The value of an environment variable as it was meant. Files of variables leave things in it that a shell would take away: the
 * `\r` of a line end of Windows, and quotes around the value (`docker run --env-file`).
 */
export function variableText(value: string): string {
  const text = value.trim();
  return (QUOTED.exec(text)?.[2] ?? text).trim();
}

/** For a password, which may have quotes and blanks of its own, and for flags of a script that was saved on Windows. */
export function withoutLineEnd(value: string): string {
  return value.replace(/(?<![\r\n])[\r\n]+$/, "");
}

/** Whether a password looks as if its quotes were not meant. */
export function isQuoted(value: string): boolean {
  return QUOTED.test(withoutLineEnd(value));
}

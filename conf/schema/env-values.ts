/** A value in matching quotes, with no such quote inside. */
const QUOTED = /^(["'])((?:(?!\1).)*)\1$/s;

/**
 * Strips what env files leave in a value and a shell would not: the `\r` of a Windows line ending, and surrounding
 * quotes (`docker run --env-file`).
 */
export function variableText(value: string): string {
  const text = value.trim();
  return (QUOTED.exec(text)?.[2] ?? text).trim();
}

/** For passwords, where quotes and spaces are significant, and for flags in scripts saved on Windows. */
export function withoutLineEnd(value: string): string {
  return value.replace(/(?<![\r\n])[\r\n]+$/, "");
}

/** Whether a password is wrapped in quotes, which is probably unintended. */
export function isQuoted(value: string): boolean {
  return QUOTED.test(withoutLineEnd(value));
}

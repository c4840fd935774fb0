/**
 * Characters that control a terminal, end a line, reorder text or are invisible: C0 and C1 controls, format characters (bidi overrides,
 * zero-width characters, tags), line and paragraph separators, and two noncharacters.
 */
export const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]/gu;

/** Untrusted text as a single line, with `\uXXXX` for each unprintable character. Spaces stay: a diff must show them. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (character) =>
    character
      .split("")
      .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`)
      .join(""),
  );
}

/** Like {@link printable}, but keeps newlines and tabs. Escape embedded names first, or they can forge a line. */
export function printableLines(text: string): string {
  return text.replace(/[^\n\t]+/g, (part) => printable(part));
}

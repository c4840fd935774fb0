/** Read as it is: lines are shipped unchanged, also where they are not UTF-8. */
export const UTF_8 = "utf-8";
/** The byte order mark of a file says which of the two orders it is in; without one it is `utf-16le`. */
export const UTF_16 = "utf-16";
/** The labels of UTF-16LE in the standard that name no byte order. */
const WITHOUT_ORDER: ReadonlySet<string> = new Set([
  "utf-16",
  "unicode",
  "csunicode",
  "ucs-2",
  "iso-10646-ucs-2",
]);
/**
 * Not for lines: what a byte means in the first depends on the lines before, and the second has no characters but ASCII.
 */
const REFUSED: ReadonlySet<string> = new Set(["iso-2022-jp", "x-user-defined"]);

/**
 * The encoding that a label of the WHATWG Encoding Standard names ("latin1" is "windows-1252"), by its canonical name, or `utf-16`;
 * undefined for a label that is unknown, or whose text cannot be read line by line.
 */
export function encodingNamed(label: string): string | undefined {
  if (WITHOUT_ORDER.has(label.trim().toLowerCase())) return UTF_16;
  try {
    const { encoding } = new TextDecoder(label);
    return REFUSED.has(encoding) ? undefined : encoding;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

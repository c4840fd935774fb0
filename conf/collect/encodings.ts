/** Lines are shipped unchanged, even if they are not valid UTF-8. */
export const UTF_8 = "utf-8";
/** The file's byte order mark gives the endianness. The default is little-endian. */
export const UTF_16 = "utf-16";
/** Labels that the standard maps to UTF-16LE, although they name no byte order. */
const WITHOUT_ORDER: ReadonlySet<string> = new Set([
  "utf-16",
  "unicode",
  "csunicode",
  "ucs-2",
  "iso-10646-ucs-2",
]);
/** iso-2022-jp is stateful across lines, and x-user-defined has no characters beyond ASCII. */
const REFUSED: ReadonlySet<string> = new Set(["iso-2022-jp", "x-user-defined"]);

/**
 * The canonical name for a WHATWG label ("windows-1252" for "latin1"), or `utf-16`. Undefined if the label is unknown
 * or the encoding cannot be decoded line by line.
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

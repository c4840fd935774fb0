/** Parses JSON from a string or UTF-8 bytes. Undefined if the input is missing or malformed. */
export function tryParseJson(text: string | Uint8Array | undefined): unknown {
  if (text === undefined) return undefined;
  try {
    return JSON.parse(typeof text === "string" ? text : Buffer.from(text).toString("utf8"));
  } catch {
    return undefined;
  }
}

/** The value of a JSON text, which may come as UTF-8. Undefined: there is no text, or it is no JSON. */
export function jsonOf(text: string | Uint8Array | undefined): unknown {
  if (text === undefined) return undefined;
  try {
    return JSON.parse(typeof text === "string" ? text : Buffer.from(text).toString("utf8"));
  } catch {
    return undefined;
  }
}

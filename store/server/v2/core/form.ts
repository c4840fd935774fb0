// Parses URLs and forms as Go does. Keys and values are bytes, held as Latin-1 strings.
import { V2Error } from "./v2-error.ts";

/** Per body and per query string. Forms are parsed synchronously, before auth. */
export const FIELDS_MAX = 1_000;
const BAD_ESCAPE = /%(?![0-9a-f]{2}).{0,2}/is;

/** The first value of each field. */
export type Form = ReadonlyMap<string, string>;

/** If a field is repeated, the first occurrence wins. Throws V2Error BadForm. */
export function parseForm(texts: readonly string[]): Form {
  const form = new Map<string, string>();
  for (const pair of texts.flatMap(pairsOf)) {
    if (pair.includes(";")) throw new V2Error("BadForm", "invalid semicolon separator in query");
    const at = pair.includes("=") ? pair.indexOf("=") : pair.length;
    const name = decodeField(pair.slice(0, at));
    const value = decodeField(pair.slice(at + 1));
    if (!form.has(name)) form.set(name, value);
  }
  return form;
}

/** Undefined if the path has an invalid escape. */
export function decodePath(text: string): string | undefined {
  return BAD_ESCAPE.test(text) ? undefined : decodeEscapes(text);
}

export function encodePath(path: string): string {
  const escapeOf = (byte: string) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  return path.replace(/[^\w$&+,./:;=@~-]/g, escapeOf);
}

/** Resolves `.`, `..` and repeated slashes. Keeps a trailing slash. */
export function cleanPath(path: string): string {
  const names: string[] = [];
  for (const name of path.split("/")) {
    if (name === "..") names.pop();
    else if (name !== "" && name !== ".") names.push(name);
  }
  return `/${names.join("/")}${names.length > 0 && path.endsWith("/") ? "/" : ""}`;
}

function pairsOf(text: string): readonly string[] {
  const pairs = text.split("&", FIELDS_MAX + 1);
  if (pairs.length > FIELDS_MAX) throw new V2Error("BadForm", `the form has more than ${FIELDS_MAX} fields`);
  return pairs;
}

function decodeField(text: string): string {
  const bad = BAD_ESCAPE.exec(text);
  if (bad !== null) throw new V2Error("BadForm", `invalid URL escape ${JSON.stringify(bad[0])}`);
  return decodeEscapes(text.replaceAll("+", " "));
}

function decodeEscapes(text: string): string {
  return text.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}

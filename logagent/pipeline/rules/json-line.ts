const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COLON = 0x3a;
const MINUS = 0x2d;
const DIGIT_0 = 0x30;
const DIGIT_9 = 0x39;
const NUMBER = /[-+.\deE]+/y;

export class JsonLine {
  readonly text: string;
  /** Numbers are rounded to doubles. */
  readonly value: object;
  #rawNumbers: unknown;

  private constructor(text: string, value: object) {
    this.text = text;
    this.value = value;
  }

  /** Returns undefined unless the text is a JSON object. */
  static parse(text: string): JsonLine | undefined {
    // A failing JSON.parse is slow, so reject most other lines first.
    if (!/^\s*\{\s*["}]/.test(text) || !text.trimEnd().endsWith("}")) return undefined;
    try {
      return new JsonLine(text, JSON.parse(text));
    } catch (error) {
      if (error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  /** Like `value`, but with each number as its original text. */
  get rawNumbers(): unknown {
    this.#rawNumbers ??= JSON.parse(quoteNumbers(this.text));
    return this.#rawNumbers;
  }

  /** A string or number field, as text. `user.id` also matches `id` nested in `user`. */
  textAt(name: string): string | undefined {
    const found = valueAt(this.value, name);
    if (typeof found === "number")
      return String(Number.isSafeInteger(found) ? found : valueAt(this.rawNumbers, name));
    return typeof found === "string" ? found : undefined;
  }

  /** Whether all consumers can parse it: limited depth, no duplicate keys, no lone surrogates or infinite numbers. */
  isReadable(depthMax: number): boolean {
    return readableMembers(this.value, depthMax) === countMembers(this.text);
  }
}

/** A best-effort lookup in invalid JSON, such as a truncated line. It finds the first field with a name, at any depth. */
export function fieldsOfTruncatedJson(text: string): Pick<JsonLine, "textAt"> | undefined {
  if (!/^\s*\{\s*"/.test(text)) return undefined;
  return {
    textAt: (name) => {
      const label = `"${name.slice(name.lastIndexOf(".") + 1)}":`;
      const at = text.indexOf(label);
      const [, quoted, number] =
        (at === -1 ? null : /^\s*(?:"([^"]*)"|([\d.e+]+)[\s,}])/.exec(text.slice(at + label.length))) ?? [];
      return quoted ?? number;
    },
  };
}

/** Looks up a dotted name. A key that equals the whole name wins over a nested field. */
export function valueAt(object: unknown, name: string): unknown {
  if (typeof object !== "object" || object === null) return undefined;
  if (Object.hasOwn(object, name)) return (object as Readonly<Record<string, unknown>>)[name];
  const dot = name.indexOf(".");
  if (dot === -1 || !Object.hasOwn(object, name.slice(0, dot))) return undefined;
  return valueAt((object as Readonly<Record<string, unknown>>)[name.slice(0, dot)], name.slice(dot + 1));
}

/** A string, number or boolean at a dotted name, as text. */
export function scalarAt(object: unknown, name: string): string | undefined {
  const value = valueAt(object, name);
  return typeof value === "object" || value === undefined ? undefined : String(value);
}

/** Counts the members of all objects in a value. Returns NaN if it is too deep or has a value that consumers reject. */
function readableMembers(value: unknown, levelsLeft: number): number {
  if (typeof value === "string") return value.isWellFormed() ? 0 : Number.NaN;
  if (typeof value === "number") return Number.isFinite(value) ? 0 : Number.NaN;
  if (typeof value !== "object" || value === null) return 0;
  if (levelsLeft === 0) return Number.NaN;
  const names = Array.isArray(value) ? [] : Object.keys(value);
  return [...names, ...Object.values(value)].reduce(
    (sum, inner) => sum + readableMembers(inner, levelsLeft - 1),
    names.length,
  );
}

/**
 * Quotes each number in valid JSON, so that `JSON.parse` keeps its digits: `[1.50]` becomes `["1.50"]`. A reviver could
 * see the digits too, but it is slower and overflows the stack on deeply nested input.
 */
export function quoteNumbers(json: string): string {
  let quoted = "";
  let copiedTo = 0;
  for (let at = 0; at < json.length; ) {
    const code = json.charCodeAt(at);
    if (code === MINUS || (code >= DIGIT_0 && code <= DIGIT_9)) {
      const end = numberEnd(json, at);
      quoted += `${json.slice(copiedTo, at)}"${json.slice(at, end)}"`;
      copiedTo = end;
      at = end;
    } else {
      at = code === QUOTE ? stringEnd(json, at) : at + 1;
    }
  }
  return quoted + json.slice(copiedTo);
}

/** Counts the members of all objects in valid JSON, including duplicate keys. */
function countMembers(json: string): number {
  let count = 0;
  for (let at = 0; at < json.length; at = json.charCodeAt(at) === QUOTE ? stringEnd(json, at) : at + 1)
    if (json.charCodeAt(at) === COLON) count += 1;
  return count;
}

function numberEnd(json: string, start: number): number {
  NUMBER.lastIndex = start;
  NUMBER.test(json);
  return NUMBER.lastIndex;
}

function stringEnd(json: string, start: number): number {
  let at = start + 1;
  while (at < json.length && json.charCodeAt(at) !== QUOTE) at += json.charCodeAt(at) === BACKSLASH ? 2 : 1;
  return at + 1;
}

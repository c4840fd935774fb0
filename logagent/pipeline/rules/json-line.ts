import { countMembers, quoteNumbers } from "./json-scan.ts";

/** A line that is a JSON object. */
export class JsonLine {
  readonly text: string;
  /** Its numbers are rounded. */
  readonly value: object;
  #spelled: unknown;

  private constructor(text: string, value: object) {
    this.text = text;
    this.value = value;
  }

  /** Undefined: it is anything else. */
  static parse(text: string): JsonLine | undefined {
    // A failed parse is slow, so most other lines are turned away first.
    if (!/^\s*\{\s*["}]/.test(text) || !text.trimEnd().endsWith("}")) return undefined;
    try {
      return new JsonLine(text, JSON.parse(text));
    } catch (error) {
      if (error instanceof SyntaxError) return undefined;
      throw error;
    }
  }

  /** The same as `value`, with each number as the text that the line has. */
  get spelled(): unknown {
    this.#spelled ??= JSON.parse(quoteNumbers(this.text));
    return this.#spelled;
  }

  /** A string or a number of the line. `user.id` is also the `id` within `user`. */
  textAt(name: string): string | undefined {
    const found = valueAt(this.value, name);
    if (typeof found === "number")
      return String(Number.isSafeInteger(found) ? found : valueAt(this.spelled, name));
    return typeof found === "string" ? found : undefined;
  }

  /** Has it at most so many levels, each name once, and only values that all readers can hold? Readers stop at other records. */
  isReadable(depthMax: number): boolean {
    return readableMembers(this.value, depthMax) === countMembers(this.text);
  }
}

/** For a text that begins like an object and is none, such as a cut line: the first field of a name, at any depth. */
export function fieldsOfCutJson(text: string): Pick<JsonLine, "textAt"> | undefined {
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

/** Of the field with the whole name, before that of a field within another. */
export function valueAt(object: unknown, name: string): unknown {
  if (typeof object !== "object" || object === null) return undefined;
  if (Object.hasOwn(object, name)) return (object as Readonly<Record<string, unknown>>)[name];
  const dot = name.indexOf(".");
  if (dot === -1 || !Object.hasOwn(object, name.slice(0, dot))) return undefined;
  return valueAt((object as Readonly<Record<string, unknown>>)[name.slice(0, dot)], name.slice(dot + 1));
}

/** Counts the members of all objects in a value. NaN: a part of it is not readable. */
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

import { quoteNumbers } from "./quote-numbers.ts";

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

  /** Has it at most so many levels, and only texts that UTF-8 can hold? Readers stop at a record that fails this. */
  isReadable(depthMax: number): boolean {
    return isReadable(this.value, depthMax);
  }
}

/** Of the field with the whole name, before that of a field within another. */
export function valueAt(object: unknown, name: string): unknown {
  if (typeof object !== "object" || object === null) return undefined;
  if (Object.hasOwn(object, name)) return (object as Readonly<Record<string, unknown>>)[name];
  const dot = name.indexOf(".");
  if (dot === -1 || !Object.hasOwn(object, name.slice(0, dot))) return undefined;
  return valueAt((object as Readonly<Record<string, unknown>>)[name.slice(0, dot)], name.slice(dot + 1));
}

function isReadable(value: unknown, levelsLeft: number): boolean {
  if (typeof value === "string") return value.isWellFormed();
  if (typeof value === "number") return Number.isFinite(value);
  if (typeof value !== "object" || value === null) return true;
  return (
    levelsLeft > 0 &&
    Object.entries(value).every(([name, inner]) => name.isWellFormed() && isReadable(inner, levelsLeft - 1))
  );
}

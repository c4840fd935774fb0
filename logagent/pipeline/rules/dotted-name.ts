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

/** `${name}`, or the escape `$${` for a literal `${`. Braces with a comma are a glob alternation instead. */
const MARK = /\$\$\{|\$\{([^{},]*)\}/g;

/** Prefixes an interpolated record key, so that it can't be mistaken for `none`, `path` or `field:…`. */
export const TEXT_KEY = "text:";

/** Variables that every agent has. */
export const BUILT_IN_VARIABLES: readonly string[] = ["hostname", "ip"];

/** Keyed by lower-case name, because variables are case-insensitive. */
export type Variables = ReadonlyMap<string, string>;

/** The variable names in a text, in their original case. */
export function variablesIn(text: string): readonly string[] {
  // Fast path: `matchAll` copies its regex on every call, and most texts have no variables.
  if (!text.includes("${")) return [];
  return [...text.matchAll(MARK)].flatMap(([, name]) => name ?? []);
}

export function withoutVariables(text: string): string {
  return text.replace(MARK, (written: string, name: string | undefined) =>
    name === undefined ? written : "",
  );
}

/**
 * Substitutes the variables in `text`, and keeps unknown ones. Use `isPartial` if the result will be interpolated
 * again: it keeps `$${`, and escapes `${` in the substituted values.
 */
export function interpolate(text: string, variables: Variables, { isPartial = false } = {}): string {
  if (!text.includes("${")) return text;
  return text.replace(MARK, (written: string, name: string | undefined) => {
    if (name === undefined) return isPartial ? written : "${";
    const value = variables.get(name.toLowerCase());
    if (value === undefined) return written;
    return isPartial ? value.replaceAll("${", () => "$${") : value;
  });
}

/** Formats names for a message: `${hostname}, ${ip}`. */
export function formatVariables(names: Iterable<string>): string {
  return [...names].map((name) => `\${${name}}`).join(", ");
}

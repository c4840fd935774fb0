/** `${name}`, and `$${`, which stands for `${`. What has a comma in it is no variable but a choice of a path pattern. */
const MARK = /\$\$\{|\$\{([^{},]*)\}/g;

/** Before the key of records that had variables: their values may make a word of it that means something else. */
export const TEXT_KEY = "text:";

/** Variables that every agent has. */
export const BUILT_IN_VARIABLES: readonly string[] = ["hostname", "ip"];

/** Variables by their names in lower case: case does not count. */
export type Variables = ReadonlyMap<string, string>;

/** The names of the variables in a text, as they are written there. */
export function variablesIn(text: string): readonly string[] {
  // `matchAll` copies its pattern at each call, and most texts have no variable.
  if (!text.includes("${")) return [];
  return [...text.matchAll(MARK)].flatMap(([, name]) => name ?? []);
}

/** What is left of a text without them. */
export function withoutVariables(text: string): string {
  return text.replace(MARK, (written: string, name: string | undefined) =>
    name === undefined ? written : "",
  );
}

/**
 * The text with the values of its variables. A variable without a value stays as it is written, and so does `$${` when the text is
 * filled in once more by others (`isPartial`), who find no variable in the values of these.
 */
export function fillIn(text: string, variables: Variables, { isPartial = false } = {}): string {
  if (!text.includes("${")) return text;
  return text.replace(MARK, (written: string, name: string | undefined) => {
    if (name === undefined) return isPartial ? written : "${";
    const value = variables.get(name.toLowerCase());
    if (value === undefined) return written;
    return isPartial ? value.replaceAll("${", () => "$${") : value;
  });
}

/** For messages: `${hostname}, ${ip}`. */
export function asWritten(names: Iterable<string>): string {
  return [...names].map((name) => `\${${name}}`).join(", ");
}

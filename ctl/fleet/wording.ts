/** Names in one line; further ones are counted. */
const NAMES_SHOWN_MAX = 10;

/** "1 agent", "2 agents" */
export function counted(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? "" : "s"}`;
}

/** "a, b, c and 97 more" */
export function someNames(names: readonly string[], shownMax = NAMES_SHOWN_MAX): string {
  const more = names.length - shownMax;
  return `${names.slice(0, shownMax).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

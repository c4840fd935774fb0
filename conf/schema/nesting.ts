/** How deep lists and objects may nest in any JSON or YAML input. A valid config needs fewer than 10 levels. */
export const NESTING_MAX = 64;

export const TOO_DEEP = `lists and objects are nested more than ${NESTING_MAX} levels deep`;

/** Whether a parsed value exceeds {@link NESTING_MAX}. A cyclic value does. */
export function isTooDeep(value: unknown, levelsLeft = NESTING_MAX): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levelsLeft === 0 || Object.values(value).some((part) => isTooDeep(part, levelsLeft - 1));
}

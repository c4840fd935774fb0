/** The names of states in text output. JSON and `fields` output keep the released names. */

const SHOWN_NAMES = new Map([
  ["alive", "online"],
  ["absent", "offline"],
  ["refused", "rejected"],
]);

/** For the state of an agent or of its config. */
export function shownState(state: string): string {
  return SHOWN_NAMES.get(state) ?? state;
}

/** The inverse of {@link shownState}. Returns a released name as it is. */
export function releasedState(name: string): string {
  return SHOWN_NAMES.entries().find(([, shown]) => shown === name)?.[0] ?? name;
}

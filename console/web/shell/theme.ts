import { Cell } from "./cell.ts";

export type Theme = "light" | "dark";

const STORAGE_KEY = "logagent-theme";
const system = matchMedia("(prefers-color-scheme: dark)");
let chosen = inStorage((storage) => storage.getItem(STORAGE_KEY));

/** The system theme, unless the user has chosen the other one. */
export const theme = new Cell<Theme>("light");
system.addEventListener("change", apply);
apply();

/** Switching back to the system theme clears the override. */
export function switchTheme(): void {
  const next = theme.value === "dark" ? "light" : "dark";
  chosen = next === systemTheme() ? undefined : next;
  inStorage((storage) => (chosen ? storage.setItem(STORAGE_KEY, chosen) : storage.removeItem(STORAGE_KEY)));
  apply();
}

function apply(): void {
  const now = chosen === "light" || chosen === "dark" ? chosen : systemTheme();
  document.documentElement.dataset.theme = chosen ? now : "system";
  theme.set(now);
}

function systemTheme(): Theme {
  return system.matches ? "dark" : "light";
}

/** If cookies are blocked, merely accessing `localStorage` throws. */
function inStorage<Result>(use: (storage: Storage) => Result): Result | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

import { Cell } from "./cell.ts";

export type Theme = "light" | "dark";

const STORAGE_KEY = "logagent-theme";
const system = matchMedia("(prefers-color-scheme: dark)");
let chosen = inStorage((storage) => storage.getItem(STORAGE_KEY));

/** The system's, unless the person has chosen the other one. */
export const theme = new Cell<Theme>("light");
system.addEventListener("change", apply);
apply();

/** Who switches back to the system's theme follows the system again. */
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

/** A browser that blocks cookies throws at the mere name of its storage. */
function inStorage<Result>(use: (storage: Storage) => Result): Result | undefined {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}

/** Hash routing, which gives each view a URL: `#/host/10.0.0.7?path=…`. */

import { Cell, useCell } from "./cell.ts";

export interface Route {
  /** For example "host". */
  readonly view: string;
  /** The decoded segments after the view: `["10.0.0.7"]`. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

/** Undefined and empty values are omitted. */
export type Query = Readonly<Record<string, string | undefined>>;

const current = new Cell(routeOf(location.hash));
addEventListener("hashchange", () => current.set(routeOf(location.hash)));

export function useRoute(): Route {
  return useCell(current);
}

/** A feed's address: `["tail", id], { path }` gives `tail/10.0.0.7?path=%2Fa`. */
export function addressOf(parts: readonly string[], query: Query = {}): string {
  const given = Object.entries(query).filter((pair): pair is [string, string] => Boolean(pair[1]));
  const search = given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
  return parts.map(encodeURIComponent).join("/") + search;
}

/** The same address as a link. */
export function hrefOf(parts: readonly string[], query: Query = {}): string {
  return `#/${addressOf(parts, query)}`;
}

/** `replaces` overwrites the current history entry, as for each keystroke of a search. */
export function go(href: string, { replaces = false } = {}): void {
  history[replaces ? "replaceState" : "pushState"](null, "", href);
  current.set(routeOf(href));
}

function routeOf(hash: string): Route {
  const [, path = "", search = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const [view, ...rest] = path.replace(/\/$/, "").split("/").map(decoded);
  return { view: view || "fleet", path: rest, query: new URLSearchParams(search) };
}

/** Tolerates a URL that was cut off inside an escape, as chat programs do. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Moves the focus and the scroll position to the top: for a new view, or after the focused button disappears. */
export function toTop(): void {
  document.querySelector("main")?.focus({ preventScroll: true });
  scrollTo(0, 0);
}

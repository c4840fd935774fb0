/** The page keeps its place behind the `#`, so that each view has an address: `#/host/10.0.0.7?path=…`. */
import { Cell, useCell } from "./cell.ts";

export interface Route {
  /** "host" */
  readonly view: string;
  /** What follows the view, decoded: `["10.0.0.7"]`. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

/** What is undefined or empty is left out. */
export type Query = Readonly<Record<string, string | undefined>>;

const current = new Cell(routeOf(location.hash));
addEventListener("hashchange", () => current.set(routeOf(location.hash)));

export function useRoute(): Route {
  return useCell(current);
}

/** Of `["tail", id], { path }`: `tail/10.0.0.7?path=%2Fa`. A topic has this address. */
export function addressOf(parts: readonly string[], query: Query = {}): string {
  const given = Object.entries(query).filter((pair): pair is [string, string] => Boolean(pair[1]));
  const search = given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
  return parts.map(encodeURIComponent).join("/") + search;
}

/** The same for a link. */
export function hrefOf(parts: readonly string[], query: Query = {}): string {
  return `#/${addressOf(parts, query)}`;
}

/** `replaces`: Back does not return to where the page was. So it is for each letter of a search. */
export function go(href: string, { replaces = false } = {}): void {
  history[replaces ? "replaceState" : "pushState"](null, "", href);
  current.set(routeOf(href));
}

function routeOf(hash: string): Route {
  const [, path = "", search = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  const [view, ...rest] = path.replace(/\/$/, "").split("/").map(decoded);
  return { view: view || "fleet", path: rest, query: new URLSearchParams(search) };
}

/** A chat program may cut an address within an escape. */
function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

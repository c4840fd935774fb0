import { createRequire } from "node:module";

type Re2 = typeof import("re2js");

let loaded: Re2 | undefined;

/** Loads the regex engine on first use: it takes a megabyte, and most configs have no patterns. */
export function re2(): Re2 {
  loaded ??= createRequire(import.meta.url)("re2js") as Re2;
  return loaded;
}

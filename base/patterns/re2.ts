import { createRequire } from "node:module";

type Re2 = typeof import("re2js");

let loaded: Re2 | undefined;

/** The engine of patterns. It is loaded at the first call, because most configs have no pattern and it takes a megabyte. */
export function re2(): Re2 {
  loaded ??= createRequire(import.meta.url)("re2js") as Re2;
  return loaded;
}

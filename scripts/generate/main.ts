/** Writes the reference pages, the JSON Schemas and the example config: `npm run generate:docs`. It needs no network. */
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { root } from "../build/dependency-cache.js";
import { GENERATED_FILES } from "./generated-files.ts";

for (const [file, generate] of Object.entries(GENERATED_FILES)) {
  const target = path.join(root, file);
  mkdirSync(path.dirname(target), { recursive: true });
  writeFileSync(target, await generate());
}

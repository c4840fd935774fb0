import { mkdtempSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { real } from "./watched-fs.ts";

/** Tests that come one after another share a folder; its name is no part of what happens. */
const ROOT = realpathSync(mkdtempSync(join(tmpdir(), "logagent-model-")));
process.once("exit", () => real.rmSync(ROOT, { recursive: true, force: true }));
let runs = 0;

/** Gives `run` the path of a folder for its logs. That folder and the data folder beside it are removed afterwards. */
export async function inOwnFolder<T>(run: (folder: string) => Promise<T>): Promise<T> {
  runs += 1;
  const folder = join(ROOT, `${runs}`);
  try {
    return await run(folder);
  } finally {
    for (const path of [folder, `${folder}.c`]) real.rmSync(path, { recursive: true, force: true });
  }
}

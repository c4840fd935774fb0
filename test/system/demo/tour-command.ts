import { existsSync } from "node:fs";
import path from "node:path";
import { PROGRAMS, PROGRAMS_VARIABLE, temporaryFolder } from "../../support/process.ts";

export const TOUR_LIMIT_MS = 240_000;

/** The command that `npm start` runs, in its own folder. Under test/run.ts it uses the faster packaged programs. */
export function tourCommand(...more: readonly string[]) {
  const main = path.resolve(import.meta.dirname, "../../../scripts/demo/tour/main.ts");
  const installed = path.join(PROGRAMS, "usr", "bin");
  const isBuilt = process.env[PROGRAMS_VARIABLE] !== undefined && existsSync(installed);
  return {
    args: [main, "--folder", temporaryFolder("tour"), ...(isBuilt ? ["--installed"] : []), ...more],
    // This login is for another store, and must not reach the tour's commands.
    env: { PATH: `${installed}${path.delimiter}${process.env.PATH}`, ETCDCTL_USER: "other:secret" },
  };
}
